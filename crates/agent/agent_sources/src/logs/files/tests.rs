//! The jobs for files, pods and Docker, with a real queue and a recording server.

mod agent;
mod docker;
mod files;
mod findings;
mod limits;
mod pods;
mod upgrade;
