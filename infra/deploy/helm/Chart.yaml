apiVersion: v2
name: verdict
description: A group of Verdict's coordinators.
version: 0.4.0
