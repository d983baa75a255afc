# mypy: disable-error-code="import-untyped, import-not-found, untyped-decorator"
from django.contrib.auth import login
from django.contrib.auth.models import User
from django.db import transaction
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404
from django.urls import path
from rest_framework.decorators import api_view
from rest_framework.request import Request
from rest_framework.response import Response

from .models import Claim, Coupon


def visit(request: HttpRequest, customer: str) -> HttpResponse:
    """Stands in for a login form."""
    login(request, User.objects.get_or_create(username=customer)[0])
    return HttpResponse()


@api_view(["POST"])
@transaction.atomic
def claim(request: Request, pk: int, lock: bool) -> Response:
    coupon = get_object_or_404(Coupon.objects.select_for_update() if lock else Coupon.objects, pk=pk)
    if coupon.remaining == 0:
        return Response({"error": "used up"}, status=409)
    coupon.remaining -= 1
    coupon.save()
    Claim.objects.create(coupon=coupon, customer=request.user.username)
    return Response({"remaining": coupon.remaining}, status=201)


urlpatterns = [
    path("visit/<customer>", visit),
    path("coupons/<int:pk>/claim", claim, {"lock": True}),
    path("coupons/<int:pk>/claim-unlocked", claim, {"lock": False}),
]
