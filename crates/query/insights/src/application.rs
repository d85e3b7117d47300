//! The application to which a stream belongs.

use hashbrown::HashMap;
use model::{Labels, Matcher};
use wire::discover::SERVICE_NAME;

/// The label that names an application, and its value.
pub type ApplicationKey<'s> = (&'s str, &'s str);

pub fn application_of(stream: &Labels) -> Option<ApplicationKey<'_>> {
    stream.get(SERVICE_NAME).map(|name| (SERVICE_NAME, name)).or_else(|| stream.iter().next())
}

/// Whether all or none of the streams of each application match. Only then can their folded summary be used.
pub fn selects_whole_applications<'s>(matchers: &[Matcher], mut streams: impl Iterator<Item = &'s Labels>) -> bool {
    let mut selected = HashMap::new();
    streams.all(|stream| {
        let is_selected = Matcher::all_match(matchers, stream);
        *selected.entry(application_of(stream)).or_insert(is_selected) == is_selected
    })
}
