//! Amounts of resources, such as `250m` or `1.5Gi`.

use serde::de::Error;
use serde::{Deserialize, Deserializer};

const BINARY_SUFFIXES: [&str; 6] = ["Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];
/// With their powers of ten.
const DECIMAL_SUFFIXES: [(char, i32); 9] =
    [('n', -9), ('u', -6), ('m', -3), ('k', 3), ('M', 6), ('G', 9), ('T', 12), ('P', 15), ('E', 18)];

/// In cores, bytes or pieces.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct ResourceQuantity(pub f64);

impl ResourceQuantity {
    pub fn parse(text: &str) -> Option<ResourceQuantity> {
        for (power, suffix) in (1..).zip(BINARY_SUFFIXES) {
            if let Some(number) = text.strip_suffix(suffix) {
                return Some(ResourceQuantity(number.parse::<f64>().ok()? * 1024_f64.powi(power)));
            }
        }
        let with_exponent = |(suffix, power): &(char, i32)| Some(format!("{}e{power}", text.strip_suffix(*suffix)?));
        let number = DECIMAL_SUFFIXES.iter().find_map(with_exponent);
        number.as_deref().unwrap_or(text).parse().ok().map(ResourceQuantity)
    }
}

impl<'de> Deserialize<'de> for ResourceQuantity {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ResourceQuantity, D::Error> {
        ResourceQuantity::parse(&String::deserialize(deserializer)?).ok_or_else(|| D::Error::custom("invalid quantity"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_are_read_in_base_units() {
        let cases =
            [("100m", 0.1), ("2", 2.0), ("1.5Gi", 1_610_612_736.0), ("129M", 129e6), ("12e6", 12e6), ("1E", 1e18)];
        for (text, expected) in cases {
            assert_eq!(ResourceQuantity::parse(text), Some(ResourceQuantity(expected)), "{text}");
        }
        for text in ["", "Mi", "1x", "1mm"] {
            assert_eq!(ResourceQuantity::parse(text), None, "{text}");
        }
    }
}
