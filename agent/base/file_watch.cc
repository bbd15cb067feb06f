#include "agent/base/file_watch.h"

#include <utility>

#include "io/storage/text_file.h"

namespace starling::agent {
namespace {

std::size_t hash_of_files(const std::vector<std::string>& paths) {
  std::string contents;
  for (const std::string& path : paths) contents += io::read_text_file(path).value_or("") + '\0';
  return std::hash<std::string>()(contents);
}

}  // namespace

FileWatch::FileWatch(EventLoop& loop, std::vector<std::string> paths,
                     std::function<bool()> on_change)
    : loop_(loop), paths_(std::move(paths)), on_change_(std::move(on_change)) {
  // A read would consume a pipe.
  std::erase_if(paths_,
                [](const std::string& path) { return path.empty() || io::is_special_file(path); });
  applied_ = seen_ = hash_of_files(paths_);
  if (!paths_.empty()) schedule();
}

void FileWatch::schedule() {
  timer_ = loop_.after(poll_interval, [this] {
    const auto started = call_.start([this, paths = paths_] {
      return [this, hash = hash_of_files(paths)] {
        if (std::exchange(seen_, hash) == hash && hash != applied_ && on_change_()) applied_ = hash;
        schedule();
      };
    });
    if (!started) schedule();
  });
}

}  // namespace starling::agent
