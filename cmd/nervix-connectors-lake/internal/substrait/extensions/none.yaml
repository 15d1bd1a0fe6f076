# SPDX-License-Identifier: Apache-2.0
# substrait-go initializes its collection only when it loads a file.
urn: extension:nervix:none
