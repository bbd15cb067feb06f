// The check that every declared message (wire/fields.h) must pass.
#pragma once

#include "tests/fuzz/fuzz.h"
#include "wire/fields.h"

namespace starling {

// Each of `Messages` that accepts `input` must encode to the same bytes.
template <class... Messages>
void check_round_trips(Bytes input) {
  const auto check = [&](const auto& message) {
    CHECK(!message || encode_fields(*message) == as_text(input));
  };
  (check(read_message<Messages>(input)), ...);
}

}  // namespace starling
