//! The jobs for files, pods and Docker, with a real queue and a recording server.

mod agent;
mod docker;
mod files;
mod findings;
mod label_sets;
mod limits;
mod pods;
mod times;
mod upgrade;
