//! Who may send which request.
//!
//! - [`gate`] authenticates each request, and refuses what its route does not allow.
//! - [`accounts`] has the routes by which people sign in and look after their tenants.
//! - [`oidc`] asks identity providers.

pub mod accounts;
pub mod gate;
pub mod oidc;
