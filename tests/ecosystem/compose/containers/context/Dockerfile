ARG BASE
FROM $BASE
ARG WORD
RUN echo $WORD >/www/index.html
