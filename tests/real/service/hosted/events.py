"""A Django site in one file. Each worker of gunicorn has its own counters, because the client is not in its multiprocess mode."""

import os

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import include, path
from django.views.decorators.http import require_safe


def name_pod(get_response):
    def middleware(request):
        response = get_response(request)
        response["X-Pod"] = os.environ["POD"]
        return response
    return middleware


@require_safe
def page(request, number=0):
    return HttpResponse(f"Event {number}")


settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], SECRET_KEY="test", MIDDLEWARE=[
    "events.name_pod", "django_prometheus.middleware.PrometheusBeforeMiddleware", "django_prometheus.middleware.PrometheusAfterMiddleware"])
application = get_wsgi_application()
urlpatterns = [path("", page), path("pages/<int:number>", page), path("healthz", page), path("", include("django_prometheus.urls"))]
