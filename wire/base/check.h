// CHECK and DCHECK: assertions for programming errors. Never use them to validate input.
//
// A failed CHECK is a bug in starling. It prints the condition and its location and aborts. Invalid
// input is reported as an error value instead (see Decoded in types.h). Usable in every layer and
// from any thread.
#pragma once

namespace starling {

// Prints "file:line: CHECK failed: text" to standard error and aborts.
[[noreturn]] void check_failed(const char* file, int line, const char* text) noexcept;

}  // namespace starling

// Enabled in all builds, including release builds.
#define CHECK(condition)                               \
  (static_cast<bool>(condition) ? static_cast<void>(0) \
                                : ::starling::check_failed(__FILE__, __LINE__, #condition))

// Enabled only without NDEBUG. The condition must have no side effects.
#ifdef NDEBUG
#define DCHECK(condition) static_cast<void>(sizeof(static_cast<bool>(condition)))
#else
#define DCHECK(condition) CHECK(condition)
#endif
