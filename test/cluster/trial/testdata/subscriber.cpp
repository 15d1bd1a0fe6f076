/* SPDX-License-Identifier: Apache-2.0
 * Keeps a copy of the view balances in a file, and fails if an epoch splits a transfer.
 *
 *   subscriber FILE CONTEXT...
 */
#include <cstdio>
#include <fstream>
#include <iostream>
#include <map>
#include <nervix/nervix.hpp>
#include <thread>

/* Returns only if an epoch is wrong. Throws if the subscription ends. */
static void follow(const std::string &file, const std::string &context) {
  auto db = nervix::connect("shop", {{"context", context}});
  std::map<int64_t, int64_t> balances;
  for (auto &epoch : db.subscribe<int64_t, int64_t>("balances")) {
    for (auto [change, branch, cents] : epoch) {
      balances[branch] = cents;
      if (change == nervix::change::remove) balances.erase(branch);
    }
    std::ofstream copy(file + ".new");
    int64_t total = 0;
    for (auto [branch, cents] : balances) {
      copy << branch << '|' << cents << '\n';
      total += cents;
    }
    copy.close();
    std::rename((file + ".new").c_str(), file.c_str());
    if (total != 0) {
      std::cerr << "subscriber: the balances of epoch " << epoch.number << " sum to " << total << '\n';
      return;
    }
  }
}

int main(int argc, char **argv) {
  for (int attempt = 0;; attempt++) {
    try {
      follow(argv[1], argv[2 + attempt % (argc - 2)]);
      return 1;
    } catch (const nervix::error &e) {
      std::cerr << "subscriber: " << e.what() << '\n';
      std::this_thread::sleep_for(std::chrono::seconds(2));
    }
  }
}
