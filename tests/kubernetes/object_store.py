"""A real MinIO beside the pods, with static keys."""

from pathlib import Path

from tests.kubernetes.addresses import url_host
from tests.kubernetes.release import Json
from tests.real.harness import Failed, Story
from tests.real.stores.minio import S3_PASSWORD, S3_USER, Minio, install_minio

BUCKET = "ouro"
KEYS = {"access_key_id": S3_USER, "secret_access_key": S3_PASSWORD}


def start_minio(story: Story, address: str, certificates: Path | None = None) -> str:
    """Returns the endpoint of a server with an empty bucket."""
    program = install_minio()
    if program is None:
        raise Failed("MinIO needs micromamba to be installed")
    minio = Minio(story, program, certificates=certificates, host=url_host(address))
    minio.send("PUT", BUCKET)
    return str(minio.url)


def store_values(endpoint: str, prefix: str) -> Json:
    """Returns the chart's section `objects`. KEYS must be in the Secret `minio`."""
    options = {"endpoint": endpoint, "region": "us-east-1"}
    if endpoint.startswith("http:"):
        options["allow_http"] = "true"
    return {"url": f"s3://{BUCKET}/{prefix}", "options": options, "secret": "minio"}
