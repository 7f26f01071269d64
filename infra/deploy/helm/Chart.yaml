apiVersion: v2
name: verdict
description: A Verdict coordinator group.
version: 0.13.0
