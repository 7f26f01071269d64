apiVersion: v2
name: verdict
description: A Verdict coordinator group.
version: 0.11.0
