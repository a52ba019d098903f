"""A Django application that answers a peer's requests, for uWSGI."""

import json
import time
from collections import Counter

from django.conf import settings
from django.core.signals import request_finished
from django.core.wsgi import get_wsgi_application
from django.http import JsonResponse
from django.urls import path

settings.configure(
    ROOT_URLCONF=__name__,
    ALLOWED_HOSTS=["127.0.0.1"],
    SECRET_KEY="only for this test",
    # It adds Content-Length, so that a response is complete before uWSGI closes the connection.
    MIDDLEWARE=["django.middleware.common.CommonMiddleware"],
)
runs = Counter()


def answer(request, kind):
    data = json.loads(request.body).get("data")
    runs[kind, data] += 1
    if kind == "connect":
        return JsonResponse({"result": {"user": request.COOKIES["user"]}})
    return JsonResponse({"result": {"data": {"sent": data, "runs": runs[kind, data]}}})


def clean_up(**_):
    """Takes the time that closing a database connection would, between response and close."""
    time.sleep(0.005)


request_finished.connect(clean_up)
urlpatterns = [path("<kind>", answer)]
application = get_wsgi_application()
