from django.conf import settings
from django.core.files.base import ContentFile
from django.http import HttpResponse
from django.shortcuts import get_object_or_404
from django.urls import path
from django.views.static import serve

from .models import Upload


def home(request):
    return HttpResponse("first release")


def create(request, name):
    return HttpResponse(Upload.objects.create(original=ContentFile(request.body, name)).pk, status=201)


def download(request, number, field):
    file = getattr(get_object_or_404(Upload, pk=number), field)
    return serve(request, file.name, settings.MEDIA_ROOT) if file else HttpResponse(status=204)


urlpatterns = [path("", home), path("new/<name>", create),
               path("uploads/<int:number>", download, {"field": "original"}),
               path("uploads/<int:number>/compressed", download, {"field": "compressed"})]
