"""Evaluate Terraform files without running Terraform.

python-hcl2 parses the text. A value that only Terraform can compute is ``Unknown``.
"""
