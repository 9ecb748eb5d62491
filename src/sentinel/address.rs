//! The address of an instance: its hostname, resolved IP address and port.

use super::Settings;

/// A host and port, where the host may be a hostname.
#[derive(Clone, Debug, Default)]
pub struct Address {
    /// The hostname or IP address, as configured or announced.
    pub host: String,
    /// The resolved IP address. Equal to `host` until a connection has resolved the hostname.
    pub ip: String,
    /// The TCP port.
    pub port: u16,
}

/// Whether a host is an IP address and not a hostname.
pub(super) fn is_ip(host: &str) -> bool {
    let is_part = |byte: u8| byte.is_ascii_hexdigit() || b":.%".contains(&byte);
    host.contains(':') && host.bytes().all(is_part)
        || host.split('.').count() == 4 && host.split('.').all(|part| part.parse::<u8>().is_ok())
}

impl Address {
    /// Creates an address that is not resolved yet.
    pub fn new(host: &str, port: u16) -> Self {
        Address { host: host.into(), ip: host.into(), port }
    }

    /// Whether `host` and `port` refer to this address, by hostname or by IP address.
    pub fn is(&self, host: &str, port: u16) -> bool {
        self.port == port && (self.host.eq_ignore_ascii_case(host) || self.ip.eq_ignore_ascii_case(host))
    }

    /// Like [`Address::is`] for another address.
    pub fn equals(&self, other: &Address) -> bool {
        self.is(&other.host, other.port) || self.is(&other.ip, other.port)
    }

    /// The host to announce: the hostname with `announce-hostnames`, and the IP address otherwise.
    pub fn shown(&self, settings: &Settings) -> &str {
        if settings.announces_names { &self.host } else { &self.ip }
    }
}
