# mypy: disable-error-code="import-untyped, import-not-found, misc"
from argparse import ArgumentParser

from django.core.management.base import BaseCommand
from django.db import transaction
from shop.models import Coupon


class Command(BaseCommand):
    help = "Adds five uses to each coupon."

    def add_arguments(self, parser: ArgumentParser) -> None:
        parser.add_argument("--lock", action="store_true")

    def handle(self, *_: str, **options: object) -> None:
        with transaction.atomic():
            for coupon in Coupon.objects.select_for_update() if options["lock"] else Coupon.objects.all():
                coupon.remaining += 5
                coupon.save()
