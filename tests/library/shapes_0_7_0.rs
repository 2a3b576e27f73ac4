//! The fields, variants, signatures and traits that release 0.7.0 added. `.ci/library-paths --shapes` has
//! generated the code. Never edit it: an error here means that a released program would no longer compile.

#[rustfmt::skip]
const _: () = {
    use arakoon::*;
    const fn any<T>() -> T { unreachable!() }
    use arakoon::store::ReadView;
    { fn f(it: keyspace::Rules) { let _: bool = it.has_expiry_horizon; let _: bool = it.has_subscription_scopes; let _: bool = it.orders_releases; } }
    { fn f<'a>(a0: &ReadView<'a>) -> u64 { ReadView::<'a>::applied(a0) } }
};
