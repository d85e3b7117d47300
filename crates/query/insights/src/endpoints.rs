//! Bounds the endpoints of requests, such as `wiki/en/cart/pay`. Masking cannot tell the name of a product from that of
//! a page, but a path with very many children can be cut.

use hashbrown::HashMap;
use line_reading::LinePattern;

const MAX_SITES: usize = 500;
const MAX_CHILDREN: usize = 48;
const MAX_PATHS: usize = 1000;

#[derive(Default)]
pub struct EndpointTree {
    /// The number of children of each site and path.
    children: HashMap<String, usize>,
    sites: usize,
}

impl EndpointTree {
    /// Adds an endpoint, and returns the start of it that is kept. Later endpoints can make that shorter.
    pub fn admit<'e>(&mut self, endpoint: &'e str) -> &'e str {
        let mut kept = site_of(endpoint);
        let mut children = match self.children.get(kept) {
            Some(children) => *children,
            None if self.sites >= MAX_SITES => return "",
            None => {
                self.sites += 1;
                self.children.insert(kept.to_owned(), 0);
                0
            }
        };

        while kept.len() < endpoint.len() && children <= MAX_CHILDREN {
            let segment = site_of(&endpoint[kept.len() + 1..]);
            let path = &endpoint[..kept.len() + 1 + segment.len()];
            children = match self.children.get(path) {
                Some(children) => *children,
                None if self.children.len() - self.sites >= MAX_PATHS => break,
                None => {
                    self.children.extend([(kept.to_owned(), children + 1), (path.to_owned(), 0)]);
                    0
                }
            };
            kept = path;
        }
        kept
    }

    pub fn shorten(&mut self, pattern: &mut LinePattern) {
        // An exception has its frame there.
        if pattern.is_exception() {
            return;
        }
        let kept = self.admit(&pattern.endpoint).len();
        pattern.endpoint.truncate(kept);
    }
}

/// The part before the first slash. It is empty unless a proxy names the site.
pub fn site_of(endpoint: &str) -> &str {
    &endpoint[..endpoint.bytes().position(|byte| byte == b'/').unwrap_or(endpoint.len())]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_cut_and_pages_are_kept() {
        let mut tree = EndpointTree::default();
        for number in 0..100 {
            tree.admit(&format!("a/shop/item/{number}/photo"));
        }
        assert_eq!(tree.admit("a/shop/item/0/photo"), "a/shop/item");
        for endpoint in ["a/shop/cart/pay", "b/shop/item/0", "/", "", "é//é/"] {
            assert_eq!(tree.admit(endpoint), endpoint);
        }

        for number in 0..10_000 {
            tree.admit(&format!("{number}/a/b/c"));
        }
        assert_eq!(tree.children.len(), MAX_SITES + MAX_PATHS);
    }
}
