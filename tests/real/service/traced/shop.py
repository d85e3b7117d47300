"""A Flask site and its Celery worker, which both call the service `payments`. `opentelemetry-instrument` traces them."""

import contextlib
import os
import sqlite3

import requests
from celery import Celery
from flask import Flask

app = Flask(__name__)
queue = Celery(broker=os.environ["BROKER_URL"])


def call_payments(path):
    requests.post(os.environ["PAYMENTS_URL"] + path, timeout=60).raise_for_status()


@app.get("/products/<int:number>")
def show_product(number):
    with contextlib.closing(sqlite3.connect(":memory:")) as database:
        return list(database.cursor().execute("SELECT ? AS price", [number]))


@app.post("/orders")
def place_order():
    prices = [show_product(number) for number in range(6)]
    call_payments("/charges")
    return prices


@app.post("/returns")
def accept_return():
    return refund.delay().id


@queue.task
def refund():
    call_payments("/refunds")
