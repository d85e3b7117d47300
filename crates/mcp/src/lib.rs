//! Tools for assistants, served with the Model Context Protocol.
