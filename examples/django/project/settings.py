import os

SECRET_KEY = "only for this example"
ALLOWED_HOSTS = ["127.0.0.1", "localhost"]
INSTALLED_APPS = ["websites"]
ROOT_URLCONF = "project.urls"

# The server and the login come from PGHOST, PGPORT, PGUSER and PGPASSWORD.
DATABASES = {
    "default": {"ENGINE": "django.db.backends.postgresql", "NAME": os.getenv("PGDATABASE", "websites")},
}

LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"console": {"class": "logging.StreamHandler"}},
    "root": {"handlers": ["console"]},
    "loggers": {"outrider": {"level": "INFO"}},
}

API_URL = os.getenv("API_URL", "http://127.0.0.1:9000/")
