//! The URL of a PostgreSQL server: the parameters of libpq that the driver lacks, and mistakes with
//! which no connection can work. No error repeats a part of the URL, which may have a password.

use std::path::PathBuf;

use percent_encoding::percent_decode_str;

use super::Venue;

/// The parameters that the driver knows, besides `sslmode`.
const PARAMETERS: &str = "user password dbname options application_name sslnegotiation host \
    hostaddr port connect_timeout tcp_user_timeout keepalives keepalives_idle keepalives_interval \
    keepalives_retries target_session_attrs channel_binding load_balance_hosts";

/// The URL of a server.
#[derive(PartialEq, Eq)]
#[expect(missing_debug_implementations, reason = "it may have a password")]
pub struct ServerUrl {
    /// The URL without what the driver does not know.
    pub for_driver: String,
    /// The file of `sslrootcert`; `None` = the system's certificates.
    pub root_certificate: Option<PathBuf>,
}

impl ServerUrl {
    /// Reads the location of a database; `None` for a file.
    ///
    /// # Errors
    /// The mistake, and its remedy.
    pub fn parse(text: &str) -> Result<Option<Self>, &'static str> {
        let Some(rest) = text.strip_prefix("postgres://").or(text.strip_prefix("postgresql://"))
        else {
            let has_login = !text.starts_with(['/', '.'])
                && text.split_once('@').is_some_and(|(login, _)| login.contains(':'));
            let is_file = !has_login && !text.contains("://") && !text.contains("password=");
            return if is_file {
                Ok(None)
            } else {
                Err("a server's URL must begin with postgres://")
            };
        };
        // As the driver does, which lets a password have any other character.
        let (login, rest) = rest.split_at(rest.find('@').map_or(0, |at| at + 1));
        let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
        if place.contains('@') || login.contains("password=") {
            return Err("an @ in a user's name or a password must be written as %40");
        }
        let hosts = place.split('/').next().unwrap_or_default();
        let mut ports =
            hosts.split(',').filter_map(|host| Some(host.rsplit(']').next()?.split_once(':')?.1));
        if ports.any(|port| !port.is_empty() && port.parse::<u16>().is_err()) {
            return Err("a port must be a number up to 65535");
        }
        let mut kept = Vec::new();
        let mut root_certificate = None;
        for pair in query.split_terminator('&') {
            match pair.split_once('=').unwrap_or_default() {
                ("sslmode", "disable" | "prefer" | "require") => kept.push(pair),
                // Our TLS always verifies the chain and the name.
                ("sslmode", "verify-ca" | "verify-full") | ("sslrootcert", "system") => {
                    kept.push("sslmode=require");
                }
                ("sslmode", _) => {
                    return Err(
                        "sslmode must be disable, prefer, require, verify-ca or verify-full",
                    );
                }
                ("sslrootcert", path) => {
                    root_certificate =
                        Some(percent_decode_str(path).decode_utf8_lossy().into_owned().into());
                }
                (key, _) if PARAMETERS.split(' ').any(|known| known == key) => kept.push(pair),
                _ => {
                    return Err(
                        "a parameter after the ? is misspelt, or unsupported as sslcert is",
                    );
                }
            }
        }
        if hosts.is_empty() && !kept.iter().any(|pair| pair.starts_with("host")) {
            return Err("the URL names no host");
        }
        let for_driver = format!("postgres://{login}{place}?{}", kept.join("&"));
        Ok(Some(Self { for_driver, root_certificate }))
    }
}

/// The URL of a server without its password; `None` if the text is no such URL, or has no password.
#[must_use]
pub fn without_password(text: &str) -> Option<String> {
    let (scheme, rest) = text.split_once("://")?;
    if !["postgres", "postgresql"].contains(&scheme) {
        return None;
    }
    let (login, rest) = rest.split_at(rest.find('@').map_or(0, |at| at + 1));
    let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
    let is_password = |pair: &&str| pair.starts_with("password=");
    if !login.contains(':') && !query.split('&').any(|pair| is_password(&pair)) {
        return None;
    }
    let user = login.split_once(':').map_or(login.to_owned(), |(user, _)| format!("{user}@"));
    let kept: Vec<_> = query.split_terminator('&').filter(|pair| !is_password(pair)).collect();
    let mark = if kept.is_empty() { "" } else { "?" };
    Some(format!("{scheme}://{user}{place}{mark}{}", kept.join("&")))
}

impl Venue {
    /// The key and the URL of each database that is on a server.
    pub fn servers(&self) -> impl Iterator<Item = (&'static str, Result<ServerUrl, &'static str>)> {
        let all = [
            ("venue.applications", self.applications.as_ref()),
            ("reporter.database", Some(&self.reporter.database)),
        ];
        all.into_iter().filter_map(|(key, text)| Some((key, ServerUrl::parse(text?).transpose()?)))
    }

    /// The files of `sslrootcert`.
    pub fn root_certificates(&self) -> impl Iterator<Item = PathBuf> {
        self.servers().filter_map(|(_, url)| url.ok()?.root_certificate)
    }

    /// Checks the URLs without a connection. A node trades without its databases, so its start does
    /// not depend on this.
    ///
    /// # Errors
    /// The key, and the mistake.
    pub fn check_servers(&self) -> Result<(), String> {
        for (key, url) in self.servers() {
            if let Some(path) = url.map_err(|why| format!("{key}: {why}"))?.root_certificate {
                let read = rialto_text::pem::certificates(&path);
                read.map_err(|why| format!("{key}: sslrootcert {}: {why}", path.display()))?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_driver_gets_only_what_it_knows() {
        let text =
            "postgresql://me:a?b@[::1]:5,b/db?sslrootcert=%2Fa%20b&sslmode=verify-full&port=1";
        let url = ServerUrl::parse(text).unwrap().unwrap();
        assert_eq!(url.for_driver, "postgres://me:a?b@[::1]:5,b/db?sslmode=require&port=1");
        assert_eq!(url.root_certificate, Some("/a b".into()));
        assert!(ServerUrl::parse("/srv/report.db") == Ok(None));
    }

    #[test]
    fn a_password_is_taken_out_of_the_login_and_of_the_parameters() {
        for (text, right) in [
            ("postgres://me:a?b@db:5/x", Some("postgres://me@db:5/x")),
            ("postgres://me@db/x?password=%61", Some("postgres://me@db/x")),
            ("postgresql://db/x?password=a&port=1", Some("postgresql://db/x?port=1")),
            ("postgres://me@db:5/x?port=1", None),
            ("/srv/a:b@c.db", None),
        ] {
            assert_eq!(without_password(text).as_deref(), right, "{text}");
        }
    }

    #[test]
    fn each_mistake_is_named() {
        for (text, words) in [
            ("postgress://me:pw@db/x", "must begin"),
            ("postgres:/me:pw@db/x", "must begin"),
            ("me:pw@db/x", "must begin"),
            ("host=db password=pw", "must begin"),
            ("postgres://me:p@w@db/x", "%40"),
            ("postgres://me:pw/x", "port"),
            ("postgres://me:pw@/x", "no host"),
            ("postgres://db/x?sslmode=on", "sslmode"),
            ("postgres://db/x?ssl=true", "misspelt"),
        ] {
            assert!(ServerUrl::parse(text).is_err_and(|why| why.contains(words)), "{text}");
        }
    }
}
