//! The runtime of a process: named tasks, a stop signal, timers, thread pools, fair read permits, a memory limit for
//! queries, tenant limits that follow the settings file, its faults, the lag of its jobs, its ports, and the common
//! part of all `main` functions.

#[macro_use]
extern crate printing;

mod abort_on_drop;
mod aligned_timers;
mod blocking;
mod compute_pools;
mod health;
mod job_monitor;
mod limit_watcher;
mod listen;
mod memory_watcher;
mod node;
pub mod process;
mod read_permits;
mod steady_clock;
mod stop_signal;
mod task_gate;

pub use abort_on_drop::AbortOnDrop;
pub use aligned_timers::{align_deadline, next_aligned_time, sleep_aligned};
pub use blocking::{poll_blocking, run_blocking};
pub use compute_pools::{ComputePools, WorkKind, is_read_thread};
pub use health::{CurrentFault, ProcessFault, ProcessHealth};
pub use job_monitor::{DueWork, JobMonitor, JobStatus, SubjectFailure};
pub use limit_watcher::FileCheck;
pub use listen::{bind_tcp, bind_udp, read_udp_drops};
pub use memory_watcher::set_allocator_control;
pub use node::ProcessNode;
pub use read_permits::{ReadCounts, ReadPermit, ReadPermits};
pub use steady_clock::{ClockJumpLimits, SteadyClock};
pub use stop_signal::StopSignal;
#[doc(hidden)]
pub use task_gate::TaskGate;
