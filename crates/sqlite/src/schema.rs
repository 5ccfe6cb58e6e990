//! Reads, quotes and connects the objects of a schema, and recognizes the shadow tables that need special treatment.

pub(crate) mod fts5_layout;
pub(crate) mod identifier;
pub(crate) mod maintenance;
pub(crate) mod objects;
pub(crate) mod trigger_steps;
pub(crate) mod vector_chunks;
pub(crate) mod virtual_tables;
