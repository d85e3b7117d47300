//! Errors of cluster membership.

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// A setting is missing or out of range.
    #[error(transparent)]
    Settings(#[from] model::InvalidSetting),
    /// A field of a member cannot be encoded.
    #[error("the {field} of a member, {value:?}, {text}")]
    Member { field: &'static str, value: String, text: String },
    /// The membership task has ended.
    #[error("this process has left its cluster")]
    Left,
}
