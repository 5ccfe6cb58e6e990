"""Compares the functions in plain SQL with the Python functions of Django's SQLite backend."""

import random
from datetime import UTC, date, datetime, timedelta, timezone
from unittest import skipUnless
from zoneinfo import ZoneInfo

import django
from django.db import NotSupportedError
from django.db import models as m
from django.db.models import F, Q, Value
from django.db.models import functions as f
from django.test import TestCase

from django_app.models import Event

ZONES = [
    *map(ZoneInfo, ["UTC", "America/New_York", "Australia/Lord_Howe", "Africa/Casablanca", "Pacific/Apia"]),
    timezone(-timedelta(hours=3, minutes=30)),
]
EDGES = ["2024-03-10 07:00", "2024-11-03 06:00", "2011-12-30 10:00", "2021-01-01", "1970-01-01", "2099-03-08 07:00"]
UNITS = ["year", "quarter", "month", "week", "day", "hour", "minute", "second"]


class FunctionTests(TestCase):
    databases = frozenset(["default", "sqlite"])

    @classmethod
    def setUpTestData(cls):
        rng = random.Random(1)
        moments = [datetime.fromisoformat(edge) - timedelta(microseconds=step) for edge in EDGES for step in (0, 1)]
        moments += [datetime(1901, 1, 1) + timedelta(days=rng.uniform(0, 199 * 365)) for _ in range(60)]
        rows = [
            {
                "start": moment.replace(tzinfo=UTC),
                "day": moment.date(),
                "time": moment.time(),
                "duration": timedelta(days=rng.uniform(-400, 400)),
                "number": rng.randrange(8),
                "text": "äbcdef"[: rng.randrange(6)],
            }
            for moment in moments
        ]
        for alias in cls.databases:
            Event.objects.using(alias).bulk_create(Event(**row) for row in [*rows, {}])

    def compare(self, *expressions):
        for expression in expressions:
            with self.subTest(expression=expression):
                query = Event.objects.order_by("id").values_list(expression, flat=True)
                # `repr` also compares datetimes that are ambiguous in their zone.
                self.assertEqual(*(list(map(repr, query.using(alias))) for alias in ("default", "sqlite")))

    def test_time_zones(self):
        for zone in ZONES:
            parts = [*UNITS, "iso_year", "week_day", "iso_week_day"]
            self.compare(*(f.Extract("start", part, tzinfo=zone) for part in parts))
            self.compare(*(f.Trunc("start", unit, tzinfo=zone) for unit in UNITS))
            self.compare(f.TruncDate("start", tzinfo=zone), f.TruncTime("start", tzinfo=zone))

    def test_dates_and_times(self):
        self.compare(*(function("day", unit) for function in (f.Extract, f.Trunc) for unit in UNITS[:5]))
        self.compare(*(function("time", unit) for function in (f.Extract, f.Trunc) for unit in UNITS[5:]))
        self.compare(f.ExtractHour(m.Max("start"), tzinfo=ZONES[1]))

    def test_arithmetic(self):
        nested = F("start")
        for days in range(12):
            nested += timedelta(days=days, microseconds=1)
        self.compare(nested, F("duration") + F("start"), F("start") - F("duration"), F("start") - nested)
        self.compare(
            *(m.ExpressionWrapper(each, m.DateField()) for each in (F("day") + F("duration"), F("day") - F("duration")))
        )
        self.compare(F("day") - Value(date(2000, 1, 1)), F("time") - f.TruncHour("time"))
        self.compare(*(m.ExpressionWrapper(each, m.DurationField()) for each in (F("duration") * 3, F("duration") / 7)))

    def test_other_functions(self):
        self.compare(*(pad("text", F("number"), Value("é%s")) for pad in (f.LPad, f.RPad)))
        self.compare(f.Repeat("text", F("number")), F("number").bitxor(-5), f.Round(f.Cot(F("number") + 1), 9))
        for number in Event.objects.values_list(f.Random(), flat=True):
            self.assertTrue(0 <= number < 1)
        with self.assertRaisesMessage(NotSupportedError, "no SHA256 function"):
            list(Event.objects.values_list(f.SHA256("text")))

    def test_variance_is_precise_for_a_large_mean(self):
        aggregates = {
            "a": m.Variance(F("number") + 10**12),
            "b": m.StdDev(F("number") * 0.1, sample=True, filter=Q(number__gt=2)),
        }
        query = Event.objects.filter(number__isnull=False)
        actual, expected = (query.using(alias).aggregate(**aggregates) for alias in ("default", "sqlite"))
        for name in aggregates:
            self.assertAlmostEqual(actual[name], expected[name], places=6)

    @skipUnless(django.VERSION >= (6, 1), "these functions are new in Django 6.1")
    def test_new_functions(self):
        aggregates = {
            "and": m.BitAnd(F("number") - 8),
            "or": m.BitOr("number", filter=Q(number__lt=4)),
            "xor": m.BitXor(F("number") * -(2**40)),
            "any": m.AnyValue("text"),
            "all": m.StringAgg(f.Cast("number", m.TextField()), Value(","), order_by="-id"),
        }
        query = Event.objects.values("text").annotate(**aggregates).order_by("text")
        self.assertEqual(list(query), list(query.using("sqlite")))
        for function, version in ((f.UUID4, 4), (f.UUID7, 7)):
            values = list(Event.objects.values_list(function(), flat=True))
            self.assertEqual(({value.version for value in values}, len(set(values))), ({version}, len(values)))
        self.assertAlmostEqual((values[0].int >> 80) / 1000, datetime.now().timestamp(), delta=600)
