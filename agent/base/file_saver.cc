#include "agent/base/file_saver.h"

#include <utility>

#include "agent/base/text_file.h"
#include "wire/base/check.h"

namespace starling::agent {

void FileSaver::save(std::string content) {
  CHECK(!busy());
  thread_.join();
  content_ = std::move(content);
  // starting the thread makes this store visible to it
  ended_.store(false, std::memory_order_relaxed);
  if (auto started = io::Thread::start([this] { run(); })) {
    thread_ = std::move(*started);
  } else {
    run();  // no thread is available, so write synchronously
  }
}

void FileSaver::run() {
  const auto written = write_text_file(path_, content_);
  error_ = written ? std::string() : written.error();
  ended_.store(true, std::memory_order_release);  // pairs with the acquire in busy()
}

std::string FileSaver::take_error() {
  return busy() ? std::string() : std::exchange(error_, {});
}

}  // namespace starling::agent
