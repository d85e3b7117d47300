//! The rows of a tenant from heads, segments and blocks, each exactly once.

pub mod retention_filter;
pub mod tenant_rows;
