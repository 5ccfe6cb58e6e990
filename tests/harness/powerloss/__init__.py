"""Simulates a power loss by discarding the data that a process has not fsynced."""
