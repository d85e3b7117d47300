//! Finds the pod or workload that an event is about.

use super::event::ClusterEvent;
use crate::pod_metrics::{Workload, WorkloadResource};
use discovery::{DiscoveryHub, ObjectMeta, ObjectSet, ObjectWatch, Pod};

pub struct SubjectWatches {
    pub pods: ObjectWatch<Pod>,
    workloads: [(WorkloadResource, ObjectWatch<Workload>); 5],
}

/// A set is `None` until it has been listed.
pub struct EventSubjects {
    pods: Option<ObjectSet<Pod>>,
    workloads: [(WorkloadResource, Option<ObjectSet<Workload>>); 5],
}

pub enum EventSubject {
    /// The pod itself, or one that the workload would make.
    Pod(Box<Pod>),
    /// A kind of object without pods.
    Other,
    /// It is gone, or its watch is behind that of the events.
    Missing,
    NotListed,
}

impl SubjectWatches {
    pub fn start(hub: &DiscoveryHub) -> SubjectWatches {
        SubjectWatches {
            pods: hub.watch_objects("/api/v1/pods", None),
            workloads: WorkloadResource::ALL.map(|kind| (kind, hub.watch_objects(kind.api_path(), None))),
        }
    }

    pub fn current(&mut self) -> EventSubjects {
        EventSubjects {
            pods: self.pods.current().synced(),
            workloads: self.workloads.each_mut().map(|(kind, watch)| (*kind, watch.current().synced())),
        }
    }
}

impl EventSubjects {
    /// Looks only in the event's own namespace, whichever the event names.
    pub fn find(&self, event: &ClusterEvent) -> EventSubject {
        let ClusterEvent { namespace, object_name: name, object_kind, .. } = event;
        let is_named = |object: &ObjectMeta| object.namespace == *namespace && object.name == *name;

        let pod = if object_kind == "Pod" {
            let Some(pods) = &self.pods else { return EventSubject::NotListed };
            pods.get(namespace, name).or_else(|| pods.recently_deleted().find(|pod| is_named(&pod.metadata))).cloned()
        } else if let Some((kind, set)) = self.workloads.iter().find(|(kind, _)| kind.kind_name() == object_kind) {
            let Some(set) = set else { return EventSubject::NotListed };
            let found = set.get(namespace, name).or_else(|| set.recently_deleted().find(|one| is_named(&one.metadata)));
            found.map(|workload| workload.example_pod(*kind))
        } else {
            return EventSubject::Other;
        };
        pod.map_or(EventSubject::Missing, |pod| EventSubject::Pod(Box::new(pod)))
    }
}
