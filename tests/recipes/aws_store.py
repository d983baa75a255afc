"""The DynamoDB and S3 recipes through boto3, on moto's imitation of both services."""

from __future__ import annotations

import json
import logging
import os
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from types import SimpleNamespace
from typing import Any, ClassVar

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError, ParamValidationError
from loopback import HOST
from moto.server import ThreadedMotoServer
from recipe_client import Grant, Id, Job, Outcome, Stop, Store, http_redirects, source

BUCKET = "ledger"


@contextmanager
def moto() -> Iterator[str]:
    """Yields the URL of a new server. The user's own AWS settings are not read."""
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[name]
    os.environ.update(AWS_EC2_METADATA_DISABLED="true")
    os.environ.update(AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    server = ThreadedMotoServer(HOST, 0, verbose=False)
    server.start()
    try:
        yield f"http://{HOST}:{server.get_host_and_port()[1]}"
    finally:
        server.stop()


@cache
def sdk(url: str) -> SimpleNamespace:
    """Returns a stand-in for the module `boto3`, whose real clients can reach only `url`."""
    session: Any = boto3.Session("dummy", "dummy", region_name="us-east-1")
    options = {"endpoint_url": url, "config": Config(proxies={})}
    return SimpleNamespace(
        client=cache(lambda service: session.client(service, **options)),
        resource=cache(lambda service: session.resource(service, **options)),
    )


class AwsStore(Store):
    directory: ClassVar[str]

    def __init__(self, recipe: str, url: str) -> None:
        super().__init__(recipe, url)
        self.sdk = sdk(url)
        self.variables: dict[str, Any] = {"boto3": self.sdk, "json": json, "bucket": BUCKET}

    def run(self, step: str, job: Job, grant: Grant) -> None:
        body = json.dumps({"account": str(job.account), "amount": job.amount})
        self.variables.update(vars(job), **grant._asdict(), key=f"accounts/{job.account}", body=body)
        name = f"{self.directory}/{self.recipe}-{step}.py.txt"
        exec(compile(source(name), name, "exec"), self.variables)

    def read(self, job: Job, grant: Grant) -> None:
        self.run("read", job, grant)
        if self.is_applied(self.variables["applied"]):
            raise Stop(Outcome.ALREADY_APPLIED)

    def write(self, job: Job, grant: Grant) -> None:
        self.run("write", job, grant)

    def redirects(self) -> list[bytes]:
        return http_redirects(self.url)

    def handle(self, error: Exception) -> Outcome:
        if isinstance(error, BotoCoreError):
            return Outcome.ERROR if isinstance(error, ParamValidationError) else Outcome.UNKNOWN
        raise error


class Dynamodb(AwsStore):
    directory = "dynamodb"

    def __init__(self, recipe: str, url: str) -> None:
        super().__init__(recipe, url)
        self.service = self.sdk.resource("dynamodb")
        self.accounts = self.service.Table("accounts")

    def reset(self, id_type: type) -> None:
        for table in self.service.tables.all():
            table.delete()
        for name, kind in [("accounts", "N" if id_type is int else "S"), ("debits", "S")]:
            self.service.create_table(
                TableName=name,
                KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
                AttributeDefinitions=[{"AttributeName": "id", "AttributeType": kind}],
                BillingMode="PAY_PER_REQUEST",
            )

    def put(self, account: Id, balance: int) -> None:
        self.accounts.put_item(Item={"id": account, "balance": balance})

    def delete(self, account: Id) -> None:
        self.accounts.delete_item(Key={"id": account})

    def balance(self, account: Id) -> int | None:
        item = self.accounts.get_item(Key={"id": account}, ConsistentRead=True).get("Item")
        return int(item["balance"]) if item else None

    def read(self, job: Job, grant: Grant) -> None:
        super().read(job, grant)
        self.variables["balance"] = self.variables["item"]["balance"] - job.amount

    def handle(self, error: Exception) -> Outcome:
        if type(error) is LookupError:
            return Outcome.NO_ACCOUNT
        if not isinstance(error, ClientError):
            return super().handle(error)
        response: Any = error.response
        for reason, outcome in zip(
            response.get("CancellationReasons", []), [Outcome.ALREADY_APPLIED, Outcome.NO_ACCOUNT]
        ):
            if reason["Code"] == "ConditionalCheckFailed":
                return outcome
        return Outcome.REJECTED if response["Error"]["Code"] == "ConditionalCheckFailedException" else Outcome.ERROR


class S3(AwsStore):
    directory = "s3"

    def __init__(self, recipe: str, url: str) -> None:
        super().__init__(recipe, url)
        self.bucket = self.sdk.resource("s3").Bucket(BUCKET)

    def reset(self, id_type: type) -> None:
        self.bucket.create()
        self.bucket.objects.delete()

    def put(self, account: Id, balance: int) -> None:
        record = {**json.loads(source("s3/version-schema.json")), "balance": balance}
        self.bucket.put_object(Key=f"accounts/{account}", Body=json.dumps(record))

    def objects(self, prefix: str) -> dict[str, Any]:
        return {it.key: json.load(it.get()["Body"]) for it in self.bucket.objects.filter(Prefix=prefix)}

    def debits(self, account: Id) -> dict[str, int]:
        return {key: it["amount"] for key, it in self.objects("debits/").items() if it["account"] == str(account)}

    def delete(self, account: Id) -> None:
        for key in [f"accounts/{account}", *self.debits(account)]:
            self.bucket.Object(key).delete()

    def balance(self, account: Id) -> int | None:
        record = self.objects("accounts/").get(f"accounts/{account}")
        return int(record["balance"]) - sum(self.debits(account).values()) if record else None

    def handle(self, error: Exception) -> Outcome:
        if not isinstance(error, ClientError):
            return super().handle(error)
        exists = Outcome.ALREADY_APPLIED if self.recipe == "key" else Outcome.REJECTED
        outcomes = {404: Outcome.NO_ACCOUNT, 409: Outcome.REJECTED, 412: exists}
        return outcomes.get(error.response["ResponseMetadata"]["HTTPStatusCode"], Outcome.ERROR)
