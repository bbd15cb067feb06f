#include "agent/base/file_watch.h"

#include <utility>

#include "io/storage/text_file.h"

namespace starling::agent {
namespace {

std::function<std::size_t()> hash_of_files(std::vector<std::string> paths) {
  // A read would consume a pipe.
  std::erase_if(paths,
                [](const std::string& path) { return path.empty() || io::is_special_file(path); });
  if (paths.empty()) return {};
  return [paths] {
    std::string contents;
    for (const std::string& path : paths) contents += io::read_text_file(path).value_or("") + '\0';
    return std::hash<std::string>()(contents);
  };
}

}  // namespace

FileWatch::FileWatch(EventLoop& loop, std::vector<std::string> paths,
                     std::function<bool()> on_change)
    : FileWatch(loop, hash_of_files(std::move(paths)), std::move(on_change)) {}

FileWatch::FileWatch(EventLoop& loop, std::function<std::size_t()> read,
                     std::function<bool()> on_change)
    : loop_(loop), read_(std::move(read)), on_change_(std::move(on_change)) {
  if (!read_) return;
  applied_ = seen_ = read_();
  schedule();
}

void FileWatch::schedule() {
  timer_ = loop_.after(poll_interval, [this] {
    const auto started = call_.start([this, read = read_] {
      return [this, hash = read()] {
        if (std::exchange(seen_, hash) == hash && hash != applied_ && on_change_()) applied_ = hash;
        schedule();
      };
    });
    if (!started) schedule();
  });
}

}  // namespace starling::agent
