// Errors and conversions that all functions of the C API share. Any thread.
#pragma once

#include <starling/starling.h>

#include <expected>
#include <new>
#include <string>
#include <vector>

#include "node/error.h"
#include "wire/base/types.h"

namespace starling::capi {

// A STARLING_E* code and its description.
struct Failure {
  int code = STARLING_EINVAL;
  std::string text;
};
template <class Value>
using Result = std::expected<Value, Failure>;
std::unexpected<Failure> invalid(std::string text);

// Set starling_last_error() and return the code. They do not allocate. An empty `text` stands for
// starling_strerror(code).
int fail(int code, std::string_view text = {});
int fail(const Failure& failure);
int fail(const Error& error);
int fail_null();
// Returns STARLING_OK or a STARLING_E* code.
int code_of(ErrorCode code);

// Returns body(), or STARLING_ENOMEM if the heap is full. No exception may reach a C caller.
template <class Body>
auto guarded(Body&& body) -> decltype(body()) {
  try {
    return body();
  } catch (const std::bad_alloc&) {
    return fail(STARLING_ENOMEM, "the heap is full");
  }
}

// Returns a number that differs between a process and its forked child.
unsigned fork_generation();

Endpoint endpoint_of(const starling_address& address);
starling_address address_of(const Endpoint& endpoint);

inline std::string_view text_or_empty(const char* text) {
  return text == nullptr ? "" : text;
}
inline Bytes bytes_at(const void* data, std::size_t size) {
  return {static_cast<const std::byte*>(data), size};
}
// Returns STARLING_OK, or the error for a NULL payload or one above `bytes_max`.
int check_payload(const void* data, std::size_t size, std::size_t bytes_max);
// Writes `text` to a caller's buffer, as snprintf() does.
int copy_text(std::string_view text, char* buffer, std::size_t buffer_size);

// Copies a caller's struct that begins with its size to `out`, which must be zeroed. `given` may be
// NULL. Returns a code, which is an error if the struct sets a field that this version lacks.
int read_versioned(const void* given, void* out, std::size_t out_size);

inline constexpr char nul_substitute = '\x1a';
// Replaces each NUL with ASCII SUB. As a C string, a name with a NUL would equal a shorter name.
void replace_nuls(std::span<char> name);

using Pairs = std::vector<std::pair<std::string, std::string>>;

// Builds a list for starling_free(): one block with arrays, followed by the strings they refer to.
class ListBlock {
 public:
  // `text_bytes` includes a NUL for each string. The caller owns arrays().
  ListBlock(std::size_t array_bytes, std::size_t text_bytes);
  void* arrays() const { return block_; }
  const char* add(std::string_view name);
  starling_pair add(std::string_view key, std::string_view value) {
    return {add(key), copy(value), value.size()};
  }

 private:
  char* copy(std::string_view text);

  void* block_;
  char* next_;
};

}  // namespace starling::capi
