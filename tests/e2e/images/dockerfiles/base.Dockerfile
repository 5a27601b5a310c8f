FROM scratch
ADD rootfs.tar /
ENV PATH=/bin LANG=C.UTF-8
LABEL vendor=base
CMD ["sh"]
