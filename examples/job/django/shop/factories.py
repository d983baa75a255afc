# mypy: disable-error-code="import-untyped"
from django.core.management import call_command

from .models import Coupon


def coupon() -> None:
    """Stands in for a factory from your tests."""
    call_command("migrate", run_syncdb=True)
    Coupon.objects.create(remaining=1)
