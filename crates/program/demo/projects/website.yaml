# Without services, the interface shows Ouro's proposals.
template: _project.yaml
