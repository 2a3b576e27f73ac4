//! The `arakoon` program; see [`arakoon_subcommands::cli`].

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    arakoon_subcommands::cli::main()
}
