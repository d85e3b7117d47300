//! Who may send which request. A module uses only those listed below it.
//!
//! - [`accounts`] has the routes by which people sign in and look after their tenants.
//! - [`gate`] authenticates each request, and refuses what its route does not allow.
//! - [`oidc`] asks identity providers.

pub mod accounts;
pub mod gate;
pub mod oidc;
