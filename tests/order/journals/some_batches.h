// Self-identifying batches for tests of stores, which treat the content as opaque.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "order/journal.h"

namespace starling::test {

// The batch with this number, with ids 10 * number and 10 * number + 1.
inline order::Journal::Batch batch_number(std::uint64_t number, std::size_t bytes = 20,
                                          std::uint64_t needed = 0) {
  std::string text = "batch " + std::to_string(number) + " ";
  text.resize(std::max(bytes, text.size()), static_cast<char>('a' + number % 26));
  const Bytes content = as_bytes(text);
  return {
      .first = Hlc{10 * number},
      .last = Hlc{10 * number + 1},
      .needed = Hlc{10 * needed},
      .content = std::make_shared<const std::vector<std::byte>>(content.begin(), content.end())};
}

// The number of a stored batch, or 0 if it is foreign or corrupt.
inline std::uint64_t number_of(const order::Journal::Content& content) {
  const std::string text(as_text(*content));
  if (!text.starts_with("batch ")) return 0;
  const std::uint64_t number = std::strtoull(text.c_str() + 6, nullptr, 10);
  return *batch_number(number, text.size()).content == *content ? number : 0;
}
inline std::vector<std::uint64_t> numbers_of(const std::vector<order::Journal::Content>& kept) {
  std::vector<std::uint64_t> numbers;
  for (const order::Journal::Content& content : kept) numbers.push_back(number_of(content));
  return numbers;
}

}  // namespace starling::test
