"""The Django client of test_times.py, which describes its arguments."""

import datetime
import sys

import django
from django.conf import settings
from django.db import models

url, action, *instants = sys.argv[1:]
settings.configure(DATABASES={"default": {"ENGINE": "quorlite.django", "NAME": url}}, TIME_ZONE="Europe/Berlin")
django.setup()


class Event(models.Model):
    client = models.TextField()
    at = models.DateTimeField()

    class Meta:
        app_label = "times"
        db_table = "event"


for text in instants:
    instant = datetime.datetime.fromisoformat(text).astimezone()
    if action == "store":
        Event.objects.create(client="django", at=instant)
    else:
        for event in Event.objects.filter(at=instant).order_by("client"):
            print(event.client, event.at.isoformat())
