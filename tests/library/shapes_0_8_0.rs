//! The fields, variants, signatures and traits that release 0.8.0 added. `.ci/library-paths --shapes` has
//! generated the code. Never edit it: an error here means that a released program would no longer compile.

#[rustfmt::skip]
const _: () = {
    use arakoon::*;
    const fn any<T>() -> T { unreachable!() }
    use arakoon::cli::ServeArgs;
    use arakoon::config::EngineKind;
    { fn f(it: *mut ServeArgs) { let _: *mut (_) = it; } }
    { fn f<'it>(it: &'it EngineKind) -> &'it (impl ?Sized + std::str::FromStr<Err = String>) { it } }
    { fn f(it: keyspace::Rules) { let _: bool = it.detaches_expiring_values; let _: bool = it.credits_removed_keys; let _: bool = it.keeps_database_of_script; let _: bool = it.omits_unwanted_values; let _: bool = it.records_unrun_writes; } }
};
