// Reads a history of real agents (see sim/order_lines.h) from standard input and prints each
// violation of total order. Exits with 1 if there is a violation, and with 2 if a line is invalid.
#include <iostream>
#include <string>

#include "sim/order_lines.h"

int main() {
  starling::sim::OrderChecker checker;
  std::string line;
  for (std::size_t number = 1; std::getline(std::cin, line); ++number) {
    if (line.empty()) continue;
    if (const auto read = read_order_line(line, checker); !read) {
      std::cerr << "line " << number << ": " << read.error() << "\n";
      return 2;
    }
  }
  const std::vector<std::string> broken = checker.broken();
  for (const std::string& violation : broken) std::cout << violation << "\n";
  std::cout << checker.calls() << " events published, " << checker.deliveries() << " delivered, "
            << checker.gaps() << " gaps, " << broken.size() << " violations\n";
  return broken.empty() ? 0 : 1;
}
