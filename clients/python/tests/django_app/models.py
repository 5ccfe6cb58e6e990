from django.db import models
from django.db.models.functions import ExtractMonth


class Event(models.Model):
    start = models.DateTimeField(null=True)
    day = models.DateField(null=True)
    time = models.TimeField(null=True)
    duration = models.DurationField(null=True)
    number = models.BigIntegerField(null=True)
    text = models.TextField(null=True)

    class Meta:
        # A replaced function must also work in the schema, where subqueries and parameters are not allowed.
        indexes = (models.Index(ExtractMonth("day"), name="event_month"),)
