//! Reads and checks the `AWS_*` variables.

use std::sync::Arc;

use anyhow::bail;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};

use super::key_files::{self, KeyFiles};

/// The sets of variables that each provide credentials. Without a complete set, the library asks
/// the metadata service for the machine's role.
const SOURCES: [&[&str]; 4] = [
    &["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"],
    &["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"],
    &["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"],
    &["AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"],
];
/// Further variables which show that the machine's role is not meant.
const OTHER_INTENTS: [&str; 3] =
    ["AWS_PROFILE", "AWS_SESSION_TOKEN", "AWS_CONTAINER_AUTHORIZATION_TOKEN"];

/// Returns a builder with the settings of the environment.
pub fn builder() -> anyhow::Result<AmazonS3Builder> {
    let (mut builder, mut names, mut is_disabled) = (AmazonS3Builder::new(), Vec::new(), false);
    // A variable that is empty counts as unset, as in the AWS tools.
    for (name, value) in std::env::vars_os() {
        let (Some(name), Some(value)) = (name.to_str(), value.to_str()) else { continue };
        let value = value.trim();
        if !name.starts_with("AWS_") || value.is_empty() {
            continue;
        }
        check_variable(name, value)?;
        is_disabled |= name == "AWS_EC2_METADATA_DISABLED" && value.eq_ignore_ascii_case("true");
        if name == "AWS_EC2_METADATA_SERVICE_ENDPOINT" {
            builder = builder.with_metadata_endpoint(value.trim_end_matches('/'));
        } else if let Ok(key) = name.to_ascii_lowercase().parse() {
            builder = builder.with_config(key, value);
        }
        names.push(name.to_owned());
    }
    let has_any = |variables: &[&str]| names.iter().any(|name| variables.contains(&name.as_str()));
    if key_files::are_in_directory() || has_any(&key_files::VARIABLES) && !has_any(SOURCES[0]) {
        return Ok(builder.with_credentials(Arc::new(KeyFiles::open()?)));
    }
    check_credentials(&names, is_disabled)?;
    Ok(builder)
}

/// Returns whether the user has turned conditional writes off.
pub fn lacks_conditions(builder: &AmazonS3Builder) -> bool {
    builder.get_config_value(&AmazonS3ConfigKey::ConditionalPut).as_deref() == Some("disabled")
}

/// Refuses the values that cannot become part of a request. The message never shows a value.
fn check_variable(name: &str, value: &str) -> anyhow::Result<()> {
    let is_url = || {
        let uri = value.parse::<ureq::http::Uri>().ok();
        uri.is_some_and(|it| {
            matches!(it.scheme_str(), Some("http" | "https"))
                && it.query().is_none()
                && !value.contains('@')
        })
    };
    if ["AWS_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"].contains(&name) && !is_url() {
        bail!("{name} must be a URL without a login, such as https://s3.example:9000");
    }
    let is_sent = ["AWS_ACCESS_KEY_ID", "AWS_SESSION_TOKEN", "AWS_REGION", "AWS_DEFAULT_REGION"];
    if is_sent.contains(&name) && !value.bytes().all(|byte| byte.is_ascii_graphic()) {
        bail!("{name} holds a blank or another character that is not allowed");
    }
    Ok(())
}

/// Fails if the variables with these `names` would lead to the machine's role against the user's wish.
fn check_credentials(names: &[String], is_metadata_disabled: bool) -> anyhow::Result<()> {
    let has = |name: &&str| names.iter().any(|it| it == name);
    if SOURCES.iter().any(|source| source.iter().all(has)) {
        return Ok(());
    }
    for source in SOURCES {
        let (set, unset) = (source.iter().find(|it| has(it)), source.iter().find(|it| !has(it)));
        if let Some((set, unset)) = set.zip(unset) {
            bail!("the credentials are incomplete: {set} is set, but {unset} is not");
        }
    }
    if is_metadata_disabled || OTHER_INTENTS.iter().any(has) {
        bail!(
            "no credentials for the object store; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. \
             Profiles are not read, but `aws configure export-credentials --format env` prints one"
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_profile_is_not_replaced_by_the_role_of_the_machine() {
        let names =
            ["AWS_PROFILE", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"].map(str::to_owned);
        assert!(check_credentials(&names[..1], false).is_err());
        assert!(check_credentials(&[], true).is_err());
        assert!(check_credentials(&names, true).is_ok());
        assert!(check_credentials(&[], false).is_ok());
    }

    #[test]
    fn an_endpoint_is_a_url_without_a_login() {
        assert!(check_variable("AWS_ENDPOINT_URL", "http://127.0.0.1:9000/").is_ok());
        for wrong in ["127.0.0.1:9000", "s3://bucket", "http://a:b@127.0.0.1", "http://a b"] {
            assert!(check_variable("AWS_ENDPOINT_URL", wrong).is_err(), "{wrong}");
        }
    }
}
