//! Parses and formats an address such as `localhost:9200` or `/dev/log`, as a user allows it for an audited job or as
//! that job's configuration names it.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr};
use std::str::FromStr;

/// A host and perhaps a port, or a Unix socket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AddressPattern {
    /// A name, an IP address, the path of a socket, or its abstract name after `@`.
    pub host: String,
    /// The port, or `None` for every port.
    pub port: Option<u16>,
}

impl AddressPattern {
    /// Returns `true` for a Unix socket.
    pub fn is_socket(&self) -> bool {
        self.host.starts_with(['/', '@']) || self.host.starts_with("./")
    }

    /// Returns `true` for a host name that only a name server may know.
    pub fn needs_lookup(&self) -> bool {
        !self.is_socket() && self.host != "localhost" && self.host.parse::<IpAddr>().is_err()
    }
}

impl FromStr for AddressPattern {
    type Err = String;

    fn from_str(text: &str) -> Result<AddressPattern, String> {
        let whole = AddressPattern { host: text.to_owned(), port: None };
        if whole.is_socket() || text.parse::<Ipv6Addr>().is_ok() {
            return Ok(whole);
        }
        let invalid = || {
            "this is not a host, a host with a port, or the path of a socket\n\
             for example: localhost:9200, api.example.com or /dev/log"
                .to_owned()
        };
        let (host, port) = match text.rsplit_once(':') {
            // In `[::1]`, the last colon is a part of the IPv6 address.
            Some((host, port)) if !text.ends_with(']') => {
                let port = port.parse::<u16>().ok().filter(|port| *port > 0).ok_or_else(invalid)?;
                (host, Some(port))
            }
            _ => (text, None),
        };
        let bracketed = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        // A bare number is a port, although a resolver would take it for an IP address.
        let is_name =
            host.chars().all(|character| character.is_ascii_alphanumeric() || "-._".contains(character))
                && host.contains(|character: char| !character.is_ascii_digit());
        let host = match bracketed {
            Some(ip) if ip.parse::<Ipv6Addr>().is_ok() => ip,
            _ if is_name => host,
            _ => return Err(invalid()),
        };
        Ok(AddressPattern { host: host.to_owned(), port })
    }
}

impl fmt::Display for AddressPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.port {
            None => f.write_str(&self.host),
            Some(port) if self.host.contains(':') => write!(f, "[{}]:{port}", self.host),
            Some(port) => write!(f, "{}:{port}", self.host),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_written_as_it_is_read() {
        for text in
            ["localhost:9200", "api.example.com", "192.0.2.1:80", "[::1]:80", "::1", "/dev/log", "@agent"]
        {
            assert_eq!(text.parse::<AddressPattern>().unwrap().to_string(), text);
        }
        for text in
            ["", "9200", ":9200", "host:", "host:0", "host:70000", "https://host", "*.example.com", "a, b"]
        {
            assert!(text.parse::<AddressPattern>().is_err(), "{text}");
        }
    }
}
