"""Optuna: several processes optimize one study, with intermediate values and attributes."""

import optuna
from workflow import DATABASE_URL, main

STUDY = "parabola"
STEPS = 3


def compute_loss(x, offset):
    return (x - 2) ** 2 + offset


def objective(trial):
    loss = compute_loss(trial.suggest_float("x", -10, 10), trial.suggest_int("offset", 0, 5))
    for step in range(STEPS):
        trial.report(loss + STEPS - step, step)
    return loss


def set_up():
    optuna.create_study(study_name=STUDY, storage=DATABASE_URL)


def start_worker(_number):
    study = optuna.load_study(study_name=STUDY, storage=DATABASE_URL)

    def run_trial(name):
        def named_objective(trial):
            trial.set_user_attr("name", name)
            return objective(trial)

        study.optimize(named_objective, n_trials=1)
        return name

    return run_trial


def verify(names):
    study = optuna.load_study(study_name=STUDY, storage=DATABASE_URL)
    numbers = [trial.number for trial in study.trials]
    assert numbers == list(range(len(numbers))), numbers
    completed = study.get_trials(states=[optuna.trial.TrialState.COMPLETE])
    for name in names:
        (trial,) = (trial for trial in completed if trial.user_attrs["name"] == name)
        assert trial.value == compute_loss(**trial.params), trial
        assert len(trial.intermediate_values) == STEPS, trial
    assert study.best_value == min(trial.value for trial in completed)


if __name__ == "__main__":
    main(set_up, start_worker, verify)
