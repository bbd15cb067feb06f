// The application's hook for failed assertions (wire/base/check.h).
#pragma once

namespace starling {

// Makes a failed CHECK call `hook` with its message before it aborts. Applies to the whole process;
// nullptr removes the hook. Any thread.
void set_abort_hook(void (*hook)(const char* message));

}  // namespace starling
