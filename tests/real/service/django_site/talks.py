"""A schedule of talks. Without the variable JOIN_SPEAKERS, its view and its task ask for each talk's speaker by itself."""

import logging
import os
import time

from django.db import models
from django.db.backends.signals import connection_created
from django.dispatch import receiver
from django.http import HttpResponse
from django.urls import path
from mysite.celery import app

logger = logging.getLogger(__name__)


@receiver(connection_created)
def delay_statements(connection, **kwargs):
    # Stands for the round trip to a database server.
    connection.connection.set_trace_callback(lambda statement: time.sleep(0.004))


class Speaker(models.Model):
    name = models.TextField()

    class Meta:
        app_label = "mysite"


class Talk(models.Model):
    title = models.TextField()
    speaker = models.ForeignKey(Speaker, models.CASCADE)

    class Meta:
        app_label = "mysite"


def all_talks():
    return Talk.objects.select_related("speaker") if "JOIN_SPEAKERS" in os.environ else Talk.objects.all()


@app.task
def remind_speakers():
    for talk in all_talks()[:12]:
        logger.info("reminded %s", talk.speaker.name)


def schedule(request, year):
    lines = [f"{talk.title} by {talk.speaker.name}" for talk in all_talks()]
    logger.warning("the schedule of %d is not final", year)
    return HttpResponse("\n".join(lines))


def talk(request, number):
    return HttpResponse(Talk.objects.get(id=number).title)


def remind(request):
    remind_speakers.delay()
    return HttpResponse("The speakers will be reminded")


urlpatterns = [
    path("", lambda request: HttpResponse("Welcome")),
    path("schedule/<int:year>/", schedule),
    path("talks/<int:number>/", talk),
    path("remind/", remind),
]
