//! Errors while joining the cluster.

use std::net::SocketAddr;

#[derive(Debug, thiserror::Error)]
pub enum MeshError {
    #[error(transparent)]
    Settings(#[from] model::InvalidSetting),
    #[error(transparent)]
    Cluster(#[from] cluster::MembershipError),
    #[error(transparent)]
    Identity(#[from] identity::IdentityError),
    #[error("cannot listen on {address}: {source} (cluster.listen)")]
    Listen { address: SocketAddr, source: std::io::Error },
    /// Members are identified by their certificates, so the certificate must have the configured name.
    #[error("the certificate is for {certificate:?}, but cluster.member is {settings:?}")]
    Name { certificate: String, settings: String },
    #[error("a member named {name:?} is running at {address}; stop it first, or use another name (cluster.member)")]
    NameInUse { name: String, address: String },
}
