from django.db import models


class Website(models.Model):
    url = models.CharField(max_length=255, primary_key=True)
    category = models.TextField(default="")

    class Meta:
        db_table = "websites"


class Upload(models.Model):
    name = models.CharField(max_length=200, primary_key=True)
    summary = models.TextField(default="")
    error = models.TextField(default="")


class Chunk(models.Model):
    upload = models.ForeignKey(Upload, models.CASCADE)
    text = models.TextField()
    analysis = models.TextField(default="")
