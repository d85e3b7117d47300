//! The eighths of a row group's pages.

pub const STRIPES: usize = 8;

/// One bit for each eighth.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Stripes(pub u8);

impl Stripes {
    pub const NONE: Stripes = Stripes(0);
    pub const ALL: Stripes = Stripes(u8::MAX);

    /// `page` must be less than `pages`.
    pub fn of_page(page: usize, pages: usize) -> Stripes {
        Stripes(1 << (page * STRIPES / pages))
    }

    pub fn union(self, other: Stripes) -> Stripes {
        Stripes(self.0 | other.0)
    }

    pub fn intersect(self, other: Stripes) -> Stripes {
        Stripes(self.0 & other.0)
    }

    pub fn has_page(self, page: usize, pages: usize) -> bool {
        self.intersect(Stripes::of_page(page, pages)) != Stripes::NONE
    }
}
