"""An application that `test_django.py` installs in a new Django project."""
