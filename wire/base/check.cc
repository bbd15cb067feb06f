#include "wire/base/check.h"

#include <array>
#include <atomic>
#include <cstdio>
#include <cstdlib>

#include "wire/base/abort_hook.h"

namespace starling {
namespace {

std::atomic<void (*)(const char*)> abort_hook{nullptr};

}  // namespace

void set_abort_hook(void (*hook)(const char* message)) {
  abort_hook.store(hook);  // pairs with the exchange in check_failed()
}

void check_failed(const char* file, int line, const char* text) noexcept {
  std::array<char, 1024> message;
  std::snprintf(message.data(), message.size(), "%s:%d: CHECK failed: %s", file, line, text);
  std::fprintf(stderr, "%s\n", message.data());
  // Taking the hook prevents recursion if it fails a CHECK itself.
  if (const auto hook = abort_hook.exchange(nullptr)) hook(message.data());
  std::abort();
}

}  // namespace starling
