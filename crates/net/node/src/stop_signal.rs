//! Tells tasks that the process should end.

use tokio::sync::watch;

/// The stop signal of the process. Cheap to clone.
#[derive(Debug, Clone)]
pub struct StopSignal(pub(crate) watch::Receiver<bool>);

impl StopSignal {
    /// Waits until the process should end.
    pub async fn wait(&mut self) {
        // An error means that the node was dropped, which has the same meaning.
        let _ = self.0.wait_for(|stop| *stop).await;
    }

    pub fn is_set(&self) -> bool {
        *self.0.borrow()
    }
}
