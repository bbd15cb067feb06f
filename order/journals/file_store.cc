#include "order/journals/file_store.h"

#include <array>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <ranges>
#include <utility>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/uio.h>

#include "io/errno_text.h"
#include "order/journals/segment.h"

namespace starling::order {

namespace {

constexpr std::string_view segment_ending = ".journal";

std::string journal_error(std::string_view call, const std::string& path, int error) {
  return std::string(call) + " " + path + ": " + io::errno_text(error);
}

std::string segment_name(Hlc first) {
  std::array<char, 17> digits{};
  std::snprintf(digits.data(), digits.size(), "%016llx",
                static_cast<unsigned long long>(to_number(first)));
  return digits.data() + std::string(segment_ending);
}

bool no_space(int error) {
  return error == ENOSPC || error == EDQUOT;
}

// The whole file, or an errno.
std::expected<std::vector<std::byte>, int> read_file(int descriptor) {
  struct stat status {};
  if (fstat(descriptor, &status) != 0) return std::unexpected(errno);
  std::vector<std::byte> bytes(static_cast<std::size_t>(status.st_size));
  std::size_t at = 0;
  while (at < bytes.size()) {
    const ssize_t count =
        pread(descriptor, bytes.data() + at, bytes.size() - at, static_cast<off_t>(at));
    if (count < 0 && errno == EINTR) continue;
    if (count < 0) return std::unexpected(errno);
    if (count == 0) return std::unexpected(EIO);
    at += static_cast<std::size_t>(count);
  }
  return bytes;
}

// The lock file has one line per member that has opened the directory.
constexpr std::size_t writers_max = 8;

std::vector<std::string> names_in(const io::File& lock) {
  std::array<char, 4096> text;
  const ssize_t count = pread(lock.descriptor(), text.data(), text.size(), 0);
  std::vector<std::string> names;
  for (const auto line : std::views::split(
           std::string_view(text.data(), count > 0 ? static_cast<std::size_t>(count) : 0), '\n')) {
    if (!line.empty()) names.emplace_back(line.begin(), line.end());
  }
  return names;
}

}  // namespace

std::vector<std::string> FileStore::writers(const std::string& directory) {
  const io::File lock(::open((directory + "/lock").c_str(), O_RDONLY | O_CLOEXEC));
  return lock.open() ? names_in(lock) : std::vector<std::string>();
}

Store::Opened FileStore::open() {
  Opened opened;
  if (!failure_.empty()) {
    opened.why = failure_;
    return opened;
  }
  const auto locked = lock(opened);
  if (!locked) {
    opened.why = locked.error();
    return opened;
  }
  if (!*locked) return opened;
  if (const Result read = read_all(opened.kept); !read) {
    opened.why = failure_ = read.error();
    opened.kept.clear();
    return opened;
  }
  opened.open = true;
  return opened;
}

void FileStore::close() {
  file_.close();
  lock_.close();
}

std::expected<bool, std::string> FileStore::lock(Opened& opened) {
  if (lock_.open()) return true;
  const std::string& directory = options_.directory;
  if (mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST) {
    return std::unexpected(journal_error("make", directory, errno));
  }
  directory_ = io::File(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!directory_.open()) return std::unexpected(journal_error("open", directory, errno));
  io::File file(::open(path("lock").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!file.open()) return std::unexpected(journal_error("open", path("lock"), errno));
  if (flock(file.descriptor(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return std::unexpected(journal_error("lock", directory, errno));
    const std::vector<std::string> names = names_in(file);
    if (!names.empty()) opened.writer = names.back();
    opened.why = "another agent is writing the journal in " + directory;
    return false;
  }
  // Informational only, so write errors are ignored.
  std::vector<std::string> names = names_in(file);
  std::erase(names, options_.writer);
  names.push_back(options_.writer);
  std::string text;
  for (const std::string& name :
       names | std::views::drop(names.size() - std::min(names.size(), writers_max))) {
    text += name + "\n";
  }
  if (ftruncate(file.descriptor(), 0) == 0) {
    static_cast<void>(pwrite(file.descriptor(), text.data(), text.size(), 0) > 0);
  }
  lock_ = std::move(file);
  return true;
}

FileStore::Result FileStore::read_all(std::vector<Journal::Content>& kept) {
  std::vector<std::string> names;
  std::error_code error;
  for (std::filesystem::directory_iterator entry(options_.directory, error), end;
       !error && entry != end; entry.increment(error)) {
    const std::string name = entry->path().filename();
    if (name.ends_with(segment_ending)) names.push_back(name);
  }
  if (error) return std::unexpected("list " + options_.directory + ": " + error.message());
  std::ranges::sort(names);

  segments_.clear();
  bytes_ = 0;
  Hlc last{};
  for (const std::string& name : names) {
    const bool is_last = name == names.back();
    io::File file(::open(path(name).c_str(), O_RDWR | O_CLOEXEC));
    if (!file.open()) return std::unexpected(journal_error("open", path(name), errno));
    const auto bytes = read_file(file.descriptor());
    if (!bytes) return std::unexpected(journal_error("read", path(name), bytes.error()));
    const SegmentScan scan = scan_segment(*bytes, last);
    if (scan.end == SegmentScan::End::damaged ||
        (scan.end == SegmentScan::End::interrupted && !is_last)) {
      return std::unexpected("the journal is damaged: " + path(name) + " at byte " +
                             std::to_string(scan.whole) +
                             "; remove this file to start without the events in it");
    }
    for (const SegmentBatch& batch : scan.batches) {
      kept.push_back(std::make_shared<const std::vector<std::byte>>(batch.content.begin(),
                                                                    batch.content.end()));
      last = batch.last;
    }
    if (scan.whole == 0) {  // created, but holds no complete batch
      if (unlink(path(name).c_str()) != 0) {
        return std::unexpected(journal_error("remove", path(name), errno));
      }
      continue;
    }
    segments_.push_back({.name = name, .last = last, .bytes = scan.whole});
    bytes_ += scan.whole;
    if (scan.whole < bytes->size() &&
        ftruncate(file.descriptor(), static_cast<off_t>(scan.whole)) != 0) {
      return std::unexpected(journal_error("truncate", path(name), errno));
    }
    file_ = std::move(file);
  }
  // Data written by a killed process may still be only in the page cache.
  if ((file_.open() && fdatasync(file_.descriptor()) != 0) || fsync(directory_.descriptor()) != 0) {
    return std::unexpected(journal_error("sync", options_.directory, errno));
  }
  return {};
}

int FileStore::begin_segment(Hlc first) {
  const std::string name = segment_name(first);
  io::File file(::open(path(name).c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (!file.open()) return errno;
  file_ = std::move(file);
  segments_.push_back({.name = name});
  return 0;
}

int FileStore::write_batch(const Journal::Batch& batch) {
  const SegmentHead head = segment_head(batch);
  const Bytes content = *batch.content;
  const std::size_t size = head.size() + content.size();
  const std::uint64_t start = segments_.back().bytes;
  for (std::size_t at = 0; at < size;) {
    const std::size_t of_head = std::min(at, head.size());
    const std::size_t of_content = at - of_head;
    // iovec is not const-qualified.
    const std::array<iovec, 2> pieces{
        iovec{const_cast<std::byte*>(head.data()) + of_head, head.size() - of_head},
        iovec{const_cast<std::byte*>(content.data()) + of_content, content.size() - of_content}};
    const ssize_t count =
        pwritev(file_.descriptor(), pieces.data(), pieces.size(), static_cast<off_t>(start + at));
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return count == 0 ? ENOSPC : errno;
    at += static_cast<std::size_t>(count);
  }
  return 0;
}

// Returns 0, or an errno after undoing the partial write.
int FileStore::try_to_write(const Journal::Batch& batch) {
  const bool fresh = segments_.empty() || segments_.back().bytes >= options_.segment_bytes;
  if (const int error = fresh ? begin_segment(batch.first) : 0; error != 0) return error;
  const int error = write_batch(batch);
  if (error == 0) return 0;
  if (fresh) {
    unlink(path(segments_.back().name).c_str());
    segments_.pop_back();
  } else if (ftruncate(file_.descriptor(), static_cast<off_t>(segments_.back().bytes)) != 0) {
    return EIO;  // a partial batch remains at the append position
  }
  return error;
}

Store::Appended FileStore::append(const Journal::Batch& batch) {
  if (!failure_.empty()) return fail(failure_);
  for (int error = 0; (error = try_to_write(batch)) != 0;) {
    const std::string why = journal_error("write to", options_.directory, error);
    if (!no_space(error)) return fail(why);
    if (!drop_oldest(batch.needed)) return {.result = Journal::Result::full, .why = why};
  }
  Segment& segment = segments_.back();
  // A new segment's directory entry must be durable too.
  if (fdatasync(file_.descriptor()) != 0 ||
      (segment.bytes == 0 && fsync(directory_.descriptor()) != 0)) {
    return fail(journal_error("sync", path(segment.name), errno));
  }
  const std::uint64_t size = segment_head_bytes + batch.content->size();
  segment.bytes += size;
  segment.last = batch.last;
  bytes_ += size;
  while (bytes_ > options_.bytes_max && drop_oldest(batch.needed)) {
  }
  return {.result = Journal::Result::durable};
}

bool FileStore::drop_oldest(Hlc needed) {
  if (segments_.size() < 2 || segments_.front().last >= needed) return false;
  if (unlink(path(segments_.front().name).c_str()) != 0 && errno != ENOENT) return false;
  bytes_ -= segments_.front().bytes;
  segments_.pop_front();
  return true;
}

Store::Appended FileStore::fail(std::string why) {
  if (failure_.empty()) failure_ = why + "; restart the agent to use the journal again";
  return {.result = Journal::Result::failed, .why = std::move(why)};
}

}  // namespace starling::order
