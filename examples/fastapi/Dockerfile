# The build context is the root of the repository, because the quorlite package is not on PyPI yet.
FROM python:3.15-slim
COPY clients/python /source/clients/python
COPY examples/fastapi /source/examples/fastapi
WORKDIR /source/examples/fastapi
RUN pip install --no-cache-dir -r requirements.txt
USER 1000:1000
EXPOSE 8000
CMD ["sh", "-c", "alembic upgrade head && exec uvicorn bank.main:app --host 0.0.0.0"]
