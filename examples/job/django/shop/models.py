from django.db import models  # type: ignore[import-untyped]


class Coupon(models.Model):  # type: ignore[misc]
    remaining = models.IntegerField()


class Claim(models.Model):  # type: ignore[misc]
    coupon = models.ForeignKey(Coupon, on_delete=models.CASCADE)
    customer = models.CharField(max_length=150)
