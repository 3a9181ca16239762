from django.db import models


class Website(models.Model):
    url = models.CharField(max_length=255, primary_key=True)
    category = models.TextField(default="")

    class Meta:
        db_table = "websites"
