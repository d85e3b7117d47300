//! Lets tests break the compact form on purpose. Only builds with fail points have any code here.

/// Whether the compact form of `_content` is to get wrong values. The fail point's argument names the content.
pub fn is_broken(_content: &str) -> bool {
    fail::fail_point!("traces::broken_encoder", |name: Option<String>| name.is_none_or(|name| name == _content));
    false
}
