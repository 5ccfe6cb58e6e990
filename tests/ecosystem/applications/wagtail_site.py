"""Wagtail: in a project from `wagtail start`, editors publish pages in the admin, view them and search for them."""

import os
import pathlib
import subprocess
import sys

import django
from django.core.management import call_command
from django.test import Client
from workflow import DATABASE_URL, main

PASSWORD = "correct horse"


def load_project():
    os.environ["DJANGO_SETTINGS_MODULE"] = "mysite.settings.dev"
    django.setup()


def set_up():
    subprocess.run([pathlib.Path(sys.executable).with_name("wagtail"), "start", "mysite", "."], check=True)
    # The project's settings import this file if it exists.
    databases = {"default": {"ENGINE": "quorlite.django", "NAME": DATABASE_URL}}
    pathlib.Path("mysite/settings/local.py").write_text(f"DATABASES = {databases!r}\n")
    load_project()
    assert django.db.connection.display_name == "Quorlite"
    call_command("migrate", verbosity=0)


def publish(client, parent_id, name):
    """Creates and publishes a page, as an editor's browser would."""
    form = {"title": f"Article {name}", "slug": name, "action-publish": "Publish"}
    response = client.post(f"/admin/pages/add/home/homepage/{parent_id}/", form)
    assert response.status_code == 302 and response.url == f"/admin/pages/{parent_id}/", response


def check_page(client, name):
    assert f"Article {name}" in client.get(f"/{name}/").text, name
    assert f"Article {name}" in client.get("/search/", {"query": name}).text, name


def start_worker(number):
    load_project()
    from django.contrib.auth.models import User
    from wagtail.models import Site

    editor = User.objects.create_superuser(f"editor{number}", password=PASSWORD)
    client = Client()
    assert client.post("/admin/login/", {"username": editor.username, "password": PASSWORD}).status_code == 302
    home_id = Site.objects.get().root_page_id

    def edit(name):
        publish(client, home_id, name)
        check_page(client, name)
        assert client.get(f"/admin/pages/{home_id}/").status_code == 200
        return name

    return edit


def verify(names):
    load_project()
    from wagtail.models import Page

    for name in names:
        check_page(Client(), name)
    assert not any(Page.find_problems()), Page.find_problems()


if __name__ == "__main__":
    main(set_up, start_worker, verify)
