-- SPDX-License-Identifier: Apache-2.0
CREATE TABLE totals (customer text PRIMARY KEY, orders bigint, total numeric);
