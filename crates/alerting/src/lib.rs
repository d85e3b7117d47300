//! The texts of alerts ([`templates`]), and who is told of them ([`notifications`]). The ruler runs both.

pub mod notifications;
pub mod templates;
