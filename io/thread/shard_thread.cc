#include "io/thread/shard_thread.h"

#include <pthread.h>

#include <cerrno>

#include "io/errno_text.h"
#include "io/thread/core_map.h"

namespace starling::io {

namespace {

// Pins `thread` to `core`. Returns an error message, or an empty string on success.
std::string bind_to_core(pthread_t thread, unsigned core) {
  const CoreMap cores;
  const hwloc_obj_t object = cores.at(core);
  if (object == nullptr) {
    return "bind to core " + std::to_string(core) + ": only " + std::to_string(cores.count()) +
           " cores are available";
  }
  if (hwloc_set_thread_cpubind(cores.topology(), thread, object->cpuset, 0) != 0) {
    return "bind to core " + std::to_string(core) + ": " + errno_text(errno);
  }
  return "";
}

}  // namespace

std::optional<std::string> ShardThread::launch(std::function<void()> body, const Options& options) {
  auto started = Thread::start(std::move(body));
  if (!started) return started.error();
  thread_ = std::move(*started);
  ::pthread_setname_np(thread_.handle(), options.name.substr(0, 15).c_str());
  if (options.core) pin_error_ = bind_to_core(thread_.handle(), *options.core);
  return std::nullopt;
}

void ShardThread::stop() {
  if (!thread_.running()) return;
  // Pairs with the load in run_shard().
  stop_.store(true, std::memory_order_release);
  transport_->wake();
  thread_.join();
}

}  // namespace starling::io
