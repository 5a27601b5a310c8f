FROM 10.77.0.250:5000/django:4.2
WORKDIR /app
COPY . .
CMD ["gunicorn", "--bind", "0.0.0.0:8000", "--threads", "2", "gallery.wsgi"]
