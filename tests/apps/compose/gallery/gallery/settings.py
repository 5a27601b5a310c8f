import os
import pathlib

SECRET_KEY = "example"
ALLOWED_HOSTS = ["localhost", "gallery.test"]
ROOT_URLCONF = "uploads.views"
INSTALLED_APPS = ["uploads"]
MEDIA_ROOT = pathlib.Path(__file__).parent.parent / "media"
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "HOST": "db", "NAME": "postgres",
                         "USER": "postgres", "PASSWORD": os.environ["POSTGRES_PASSWORD"]}}
