#include "lib/c/base.h"

#include <pthread.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstring>
#include <utility>

#include "io/address.h"
#include "node/member/base/format.h"
#include "wire/base/abort_hook.h"

namespace starling::capi {
namespace {

thread_local std::array<char, 1024> last_error{};
// Relaxed: only a new child process writes it, while that has a single thread.
std::atomic<unsigned> forks{0};

}  // namespace

std::unexpected<Failure> invalid(std::string text) {
  return std::unexpected(Failure{.text = std::move(text)});
}

int fail(int code, std::string_view text) {
  copy_text(text.empty() ? starling_strerror(code) : text, last_error.data(), last_error.size());
  return code;
}

int fail(const Failure& failure) {
  return fail(failure.code, failure.text);
}

int fail(const Error& error) {
  return fail(code_of(error.code), error.text);
}

int code_of(ErrorCode code) {
  switch (code) {
    case ErrorCode::ok:
      return STARLING_OK;
    case ErrorCode::invalid:
      return STARLING_EINVAL;
    case ErrorCode::too_large:
      return STARLING_ETOOLARGE;
    case ErrorCode::not_found:
      return STARLING_ENOTFOUND;
    case ErrorCode::unsupported:
      return STARLING_EUNSUPPORTED;
    case ErrorCode::busy:
      return STARLING_EBUSY;
    case ErrorCode::not_ready:
      return STARLING_ENOTREADY;
    case ErrorCode::stopped:
      return STARLING_ESTOPPED;
    case ErrorCode::timeout:
      return STARLING_ETIMEOUT;
    case ErrorCode::not_saved:
      return STARLING_ESYSTEM;
    case ErrorCode::failed:
    case ErrorCode::denied:
    case ErrorCode::full:
      break;
  }
  return STARLING_EFAILED;
}

int fail_null() {
  return fail(STARLING_EINVAL, "a required argument is NULL");
}

unsigned fork_generation() {
  // getpid() would cost each poll a system call.
  [[maybe_unused]] static const int registered =
      pthread_atfork(nullptr, nullptr, [] { forks.fetch_add(1, std::memory_order_relaxed); });
  return forks.load(std::memory_order_relaxed);
}

Endpoint endpoint_of(const starling_address& address) {
  return {unmapped(IpAddress(std::as_bytes(std::span(address.ip)))), address.port};
}

starling_address address_of(const Endpoint& endpoint) {
  starling_address address{};
  address.port = endpoint.port;
  const Bytes raw = endpoint.address.bytes();
  if (raw.size() == 4) address.ip[10] = address.ip[11] = 0xff;
  std::memcpy(std::end(address.ip) - raw.size(), raw.data(), raw.size());
  return address;
}

int check_payload(const void* data, std::size_t size, std::size_t bytes_max) {
  if (data == nullptr && size > 0) return fail_null();
  if (size <= bytes_max) return STARLING_OK;
  return fail(STARLING_ETOOLARGE,
              member::format_text("the payload is too large: bytes={} limit={}", size, bytes_max));
}

int copy_text(std::string_view text, char* buffer, std::size_t buffer_size) {
  if (buffer_size > 0) {
    if (buffer == nullptr) return fail_null();
    buffer[text.copy(buffer, buffer_size - 1)] = 0;
  }
  return static_cast<int>(text.size());
}

int read_versioned(const void* given, void* out, std::size_t out_size) {
  constexpr std::size_t size_max = 4096;  // anything larger is an uninitialized field
  if (given == nullptr) return STARLING_OK;
  std::size_t size = 0;
  std::memcpy(&size, given, sizeof size);
  if (size < sizeof size || size > size_max || size % sizeof size != 0) {
    return fail(STARLING_EINVAL, "the struct's `size` is not set to its sizeof");
  }
  const std::size_t known = std::min(size, out_size);
  std::memcpy(out, given, known);
  const Bytes unknown = bytes_at(given, size).subspan(known);
  if (std::ranges::count(unknown, std::byte{}) == std::ssize(unknown)) return STARLING_OK;
  return fail(STARLING_EUNSUPPORTED, "the struct sets a field of a later library version");
}

ListBlock::ListBlock(std::size_t array_bytes, std::size_t text_bytes)
    : block_(::operator new(array_bytes + text_bytes)),
      next_(static_cast<char*>(block_) + array_bytes) {}

void replace_nuls(std::span<char> name) {
  std::ranges::replace(name, '\0', nul_substitute);
}

const char* ListBlock::add(std::string_view name) {
  char* const copied = copy(name);
  replace_nuls({copied, name.size()});
  return copied;
}

char* ListBlock::copy(std::string_view text) {
  copy_text(text, next_, text.size() + 1);
  return std::exchange(next_, next_ + text.size() + 1);
}

}  // namespace starling::capi

using namespace starling;
using namespace starling::capi;

const char* starling_strerror(int error) {
  constexpr std::array<const char*, 1 - STARLING_EINTR> texts{
      "ok",
      "invalid argument",
      "not enough memory",
      "busy: read events or poll, then retry",
      "name, tags or payload too large",
      "not supported",
      "system call failed",
      "memory is not zeroed",
      "time went backwards",
      "concurrent call from another thread",
      "node was created before fork()",
      "transmit buffer too small",
      "not found",
      "the node is not ready",
      "timed out",
      "request failed",
      "node has left or lost its name",
      "the wait was interrupted"};
  if (error > 0 || error < STARLING_EINTR) return "unknown error";
  return texts[static_cast<std::size_t>(-error)];
}

const char* starling_last_error(void) {
  return last_error.data();
}

const char* starling_find(const starling_pair* pairs, size_t count, const char* key) {
  if (pairs == nullptr || key == nullptr) return nullptr;
  for (const starling_pair& pair : std::span(pairs, count)) {
    if (std::strcmp(pair.key, key) == 0) return pair.value;
  }
  return nullptr;
}

void starling_free(void* list) {
  ::operator delete(list);
}

int starling_address_parse(const char* text, starling_address* address) {
  if (text == nullptr || address == nullptr) return fail_null();
  return guarded([&]() -> int {
    const auto parsed = io::endpoint_from(text, 0);
    if (!parsed || parsed->endpoint.port == 0 || parsed->zone != io::Zone::none) {
      return fail(STARLING_EINVAL, std::string("not a numeric address with a port: ") + text);
    }
    *address = address_of(parsed->endpoint);
    return STARLING_OK;
  });
}

int starling_address_format(const starling_address* address, char* buffer, size_t buffer_size) {
  if (address == nullptr) return fail_null();
  return guarded(
      [&] { return copy_text(io::to_text(endpoint_of(*address)), buffer, buffer_size); });
}

void starling_set_abort_hook(void (*hook)(const char* message)) {
  set_abort_hook(hook);
}

const char* starling_version(void) {
  return STARLING_VERSION;
}
