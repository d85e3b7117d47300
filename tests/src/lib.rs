//! Support for the tests of whole processes and clusters.
//!
//! [`process`] starts and kills one program, [`process_cluster`] a cluster of them, and [`client`] sends it requests.
//! [`ledger`] generates rows, records which were acked, and checks that each can be read exactly once. [`cluster_load`]
//! pushes and queries continuously while a test injects faults, and measures how long requests failed. [`s3`] is an S3
//! server with faults. [`tidy`] has the checks of the source tree itself. [`settings_page`] and
//! [`metrics_page`] generate pages of the docs.
//!
//! Processes run with Ouro's defaults, so they add rows and objects of their own. [`stored_rows`] finds those of a test.

pub mod access;
pub mod client;
pub mod cluster_load;
pub mod journal_records;
pub mod ledger;
pub mod load_balancer;
pub mod metrics_page;
pub mod ports;
pub mod process;
pub mod process_cluster;
pub mod recovery;
pub mod remote_write;
pub mod s3;
pub mod settings_page;
pub mod stored_rows;
pub mod test_program;
pub mod tidy;
pub mod zone_networks;
