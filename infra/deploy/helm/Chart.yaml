apiVersion: v2
name: verdict
description: A Verdict coordinator group.
version: 0.12.0
