"""A shop that needs Django, djangorestframework and psycopg."""

import os
import sys

from django.core.management import execute_from_command_line  # type: ignore[import-untyped]

sys.dont_write_bytecode = True  # Keeps __pycache__ out of the source tree.
os.environ["DJANGO_SETTINGS_MODULE"] = "shop.settings"
execute_from_command_line()
