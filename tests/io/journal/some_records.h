// Self-identifying records and keys for tests of stores, which treat the content as opaque.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "node/order/journal.h"

namespace starling::test {

using RecordNumbers = std::vector<std::uint64_t>;

inline order::Journal::Record record_number(std::uint64_t number, std::size_t bytes = 20) {
  std::string text = "record " + std::to_string(number) + " ";
  text.resize(std::max(bytes, text.size()), static_cast<char>('a' + number % 26));
  const Bytes content = as_bytes(text);
  return {number, std::make_shared<const std::vector<std::byte>>(content.begin(), content.end())};
}

// The number of each record, or 0 if its content is not that of record_number().
inline RecordNumbers numbers_of(const std::vector<order::Journal::Record>& records) {
  RecordNumbers numbers;
  for (const auto& [number, content] : records) {
    numbers.push_back(*record_number(number, content->size()).content == *content ? number : 0);
  }
  return numbers;
}

inline RecordNumbers numbers_from(std::uint64_t first, std::uint64_t last) {
  RecordNumbers numbers;
  while (first <= last) numbers.push_back(first++);
  return numbers;
}

// A keyring with one key for each letter.
inline Keyring keyring_of_letters(std::string_view letters) {
  Keyring keyring;
  for (const char letter : letters) {
    keyring.add(*AesKey::from(as_bytes(std::string(16, letter)))).value();
  }
  return keyring;
}

}  // namespace starling::test
