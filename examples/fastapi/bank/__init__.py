"""A small bank API with FastAPI and SQLAlchemy."""
