"""Reads a JSON array of texts, and prints their embeddings. Runs with the dependency group `extensions`."""

import json
import sys

import numpy
import onnxruntime
from huggingface_hub import hf_hub_download
from tokenizers import Padding, Tokenizer, Truncation

MODEL = "Xenova/all-MiniLM-L6-v2"
TOKENS_MAX = 64


def embed(texts):
    """Returns a unit vector for each text."""
    tokenizer = Tokenizer.from_file(hf_hub_download(MODEL, "tokenizer.json"))
    tokenizer.truncation = Truncation(max_length=TOKENS_MAX)
    tokenizer.padding = Padding()
    encoder = tokenizer.compile()
    model = onnxruntime.InferenceSession(hf_hub_download(MODEL, "onnx/model_quantized.onnx"))
    names = {wanted.name for wanted in model.get_inputs()}
    parts = []
    for first in range(0, len(texts), 64):
        tokens = encoder.encode_batch(texts[first : first + 64])
        mask = numpy.array([token.attention_mask for token in tokens], dtype=numpy.int64)
        given = {
            "input_ids": numpy.array([token.ids for token in tokens], dtype=numpy.int64),
            "attention_mask": mask,
            "token_type_ids": numpy.zeros_like(mask),
        }
        states = model.run(None, {name: value for name, value in given.items() if name in names})[0]
        if states.ndim == 3:
            states = (states * mask[..., None]).sum(1) / mask.sum(1, keepdims=True)
        parts.append(states / numpy.linalg.norm(states, axis=1, keepdims=True))
    return numpy.concatenate(parts).astype(numpy.float32)


if __name__ == "__main__":
    json.dump(embed(json.load(sys.stdin)).tolist(), sys.stdout)
