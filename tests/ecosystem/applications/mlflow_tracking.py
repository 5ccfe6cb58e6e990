"""MLflow: several processes log runs to one experiment, and each registers versions of its own model.

The processes use the database directly. Through `mlflow server`, the client's retries would hide errors.
"""

import os

# MLflow would otherwise send usage data over the network.
os.environ["MLFLOW_DISABLE_TELEMETRY"] = "true"

import mlflow
from workflow import DATABASE_URL, main

EXPERIMENT = "training"
LOSSES = [0.9, 0.5, 0.25]

mlflow.set_tracking_uri(DATABASE_URL)


def set_up():
    # The first use runs MLflow's Alembic migrations.
    mlflow.create_experiment(EXPERIMENT)


def start_worker(number):
    mlflow.set_experiment(EXPERIMENT)
    client = mlflow.MlflowClient()
    model = client.create_registered_model(f"model-{number}").name

    def train(name):
        with mlflow.start_run(run_name=name) as run:
            mlflow.log_params({"name": name, "rate": 0.01})
            for step, loss in enumerate(LOSSES):
                mlflow.log_metric("loss", loss, step=step)
            mlflow.set_tag("stage", "test")
        version = client.create_model_version(model, run.info.artifact_uri, run.info.run_id).version
        client.set_registered_model_alias(model, "champion", version)
        return {"name": name, "model": model, "version": version}

    return train


def verify(receipts):
    client = mlflow.MlflowClient()
    for receipt in receipts:
        query = f"params.name = '{receipt['name']}' AND metrics.loss < 0.3 AND tags.stage = 'test'"
        (run,) = mlflow.search_runs(experiment_names=[EXPERIMENT], filter_string=query, output_format="list")
        assert run.info.status == "FINISHED", run
        assert [metric.value for metric in client.get_metric_history(run.info.run_id, "loss")] == LOSSES, run
        assert client.get_model_version(receipt["model"], receipt["version"]).run_id == run.info.run_id


if __name__ == "__main__":
    main(set_up, start_worker, verify)
