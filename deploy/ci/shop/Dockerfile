FROM busybox
COPY serve shop.conf /shop/
CMD ["/bin/sh", "/shop/serve"]
