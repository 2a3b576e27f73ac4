//! The warnings about users that protect less than an operator would expect, or that lock everyone out.

/// The warning about certificates in an open cluster, for the log, `status` and `check`.
pub const OPEN_TO_CERTIFICATES_WARNING: &str = "client certificates log users in, but the user \
    default needs no password, so the holder of any certificate can act as default, even after its \
    user is deleted; disable default or give it a password, or set certificate_users = false \
    (docs/operate/security.md)";
const OPEN_DESPITE_CONFIG_WARNING: &str = "the user default needs no password although [auth] gives \
    it one or disables it, because [auth] seeds it only once; run CONFIG SET requirepass or ACL \
    SETUSER default, or correct [auth] (docs/reference/configuration.md)";
const NO_ADMINISTRATOR_WARNING: &str = "no enabled user can log in and run ACL SETUSER, so new \
    connections are locked out of administration; enable such a user on a connection that is still \
    open, such as with ACL SETUSER default on, or see docs/operate/lock-out.md";

/// What is wrong with the users that a node enforces.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct UserWarnings {
    /// Certificates log users in, but the cluster is open.
    pub open_to_certificates: bool,
    /// The cluster is open, although the node's config closes it.
    pub open_despite_config: bool,
    /// No user can log in and change users.
    pub no_administrator: bool,
}

impl UserWarnings {
    /// Returns the text of each warning, and whether it applies.
    pub fn all(self) -> [(&'static str, bool); 3] {
        [
            (OPEN_TO_CERTIFICATES_WARNING, self.open_to_certificates),
            (OPEN_DESPITE_CONFIG_WARNING, self.open_despite_config),
            (NO_ADMINISTRATOR_WARNING, self.no_administrator),
        ]
    }
}
