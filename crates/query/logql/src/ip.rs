//! IP addresses, ranges and networks, and searching for them in text.

use log_columns::ByteSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The addresses that `ip("…")` matches.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct IpPattern {
    first: IpAddr,
    last: IpAddr,
}

impl IpPattern {
    /// Parses an address, a range (`a-b`) or a network (`a/8`).
    pub(crate) fn parse(text: &str) -> Result<IpPattern, String> {
        IpPattern::parse_opt(text).ok_or_else(|| format!("ip: invalid pattern: {text:?}"))
    }

    fn parse_opt(text: &str) -> Option<IpPattern> {
        if let Some((first, last)) = text.split_once('-') {
            let first: IpAddr = first.parse().ok()?;
            let last: IpAddr = last.parse().ok()?;
            let is_valid = first.is_ipv4() == last.is_ipv4() && first <= last;
            return is_valid.then_some(IpPattern { first, last });
        }
        let Some((address, bits)) = text.split_once('/') else {
            let address: IpAddr = text.parse().ok()?;
            return Some(IpPattern { first: address, last: address });
        };
        let bits: u32 = bits.parse().ok()?;
        Some(match address.parse().ok()? {
            IpAddr::V4(address) if bits <= 32 => {
                let host = u32::MAX.checked_shr(bits).unwrap_or(0);
                let low = u32::from(address) & !host;
                IpPattern { first: Ipv4Addr::from(low).into(), last: Ipv4Addr::from(low | host).into() }
            }
            IpAddr::V6(address) if bits <= 128 => {
                let host = u128::MAX.checked_shr(bits).unwrap_or(0);
                let low = u128::from(address) & !host;
                IpPattern { first: Ipv6Addr::from(low).into(), last: Ipv6Addr::from(low | host).into() }
            }
            _ => return None,
        })
    }

    fn contains(&self, address: IpAddr) -> bool {
        address.is_ipv4() == self.first.is_ipv4() && self.first <= address && address <= self.last
    }

    /// The bytes that an address is written with.
    pub(crate) fn alphabet(&self) -> ByteSet {
        const V4: ByteSet = ByteSet::DIGITS.union(ByteSet::of(b"."));
        if self.first.is_ipv4() { V4 } else { const { V4.union(ByteSet::of(b":abcdefABCDEF")) } }
    }

    /// Returns a text that all matching addresses have.
    pub(crate) fn required_text(&self) -> String {
        if self.first.is_ipv6() {
            return ":".to_owned();
        }
        let [first, last] = [self.first, self.last].map(|address| address.to_string());
        let shared = first.split_inclusive('.').zip(last.split_inclusive('.')).take_while(|(a, b)| a == b);
        Some(shared.map(|(number, _)| number).collect::<String>()).filter(|text| !text.is_empty()).unwrap_or(".".into())
    }

    /// Returns whether the text contains an address that matches.
    pub(crate) fn matches_text(&self, text: &str) -> bool {
        let alphabet = self.alphabet();
        let part = |byte| alphabet.contains(byte);
        let shortest = if self.first.is_ipv4() { "0.0.0.0".len() } else { "::".len() };
        let bytes = text.as_bytes();
        let mut at = 0;
        while at < bytes.len() {
            if !part(bytes[at]) {
                at += 1;
                continue;
            }
            let end = at + bytes[at..].iter().take_while(|b| part(**b)).count();
            // The run consists of ASCII characters, so these are valid boundaries.
            if end - at >= shortest && self.matches_run(&text[at..end]) {
                return true;
            }
            at = end;
        }
        false
    }

    /// Checks a run of characters that can be part of an address. Characters before an address (`1192.0.0.1`) and a
    /// trailing full stop or colon are ignored.
    fn matches_run(&self, run: &str) -> bool {
        let longest = if self.first.is_ipv4() { 15 } else { 45 };
        let trimmed = if run.ends_with("::") { run } else { run.trim_end_matches(['.', ':']) };
        let first = trimmed.len().saturating_sub(longest);
        let address = (first..trimmed.len()).find_map(|start| trimmed[start..].parse::<IpAddr>().ok());
        address.is_some_and(|address| self.contains(address))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(pattern: &str, text: &str, want: bool) {
        assert_eq!(IpPattern::parse(pattern).expect(pattern).matches_text(text), want, "{pattern} in {text:?}");
    }

    #[test]
    fn addresses_in_text() {
        check("10.0.0.0/8", "client 10.0.0.7:80", true);
        check("10.0.0.0/8", "client 11.0.0.7:80", false);
        check("192.168.4.5-192.168.4.20", "from 192.168.4.6.", true);
        check("::1", "from [::1]:80", true);
        check("2001:db8::/32", "x 2001:db8::8 y", true);
        check("192.168.0.1", "1192.168.0.1", true);
        check("2001:db8::/32", "at:2001:db8::", true);
        check("0.0.0.0/0", "no address 1.2.3", false);
    }

    #[test]
    fn invalid_patterns() {
        for text in ["", "notanip", "1.2.3.4/33", "::1/129", "2.0.0.0-1.0.0.0", "1.1.1.1-::1", "1.2.3.4/", "-"] {
            assert!(IpPattern::parse(text).is_err(), "{text}");
        }
    }
}
