apiVersion: v2
name: verdict
description: A Verdict coordinator group.
version: 0.14.0
