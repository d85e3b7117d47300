# The site, with metrics at /metrics.
FROM python:3.12-slim
WORKDIR /site
COPY requirements.txt .
RUN pip install --no-cache-dir -r requirements.txt "prometheus-fastapi-instrumentator>=7"
COPY meetup.py with_metrics.py ./
USER nobody
CMD ["uvicorn", "with_metrics:app", "--host", "0.0.0.0", "--no-access-log"]
