#include "io/journal/file_store.h"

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
#include "io/journal/segment.h"

namespace starling::order {

namespace {

constexpr std::string_view segment_ending = ".journal";

// An fdatasync is cheaper if the file does not grow, because the file system has no metadata to
// commit. A small record that extends the file is therefore followed by zeros for its successors.
constexpr std::size_t padding_bytes = 256u << 10;
constexpr std::size_t padded_record_bytes_max = padding_bytes / 8;

std::string journal_error(std::string_view call, const std::string& path, int error) {
  return std::string(call) + " " + path + ": " + io::errno_text(error);
}

std::string segment_name(std::uint64_t first) {
  std::array<char, 17> digits{};
  std::snprintf(digits.data(), digits.size(), "%016llx", static_cast<unsigned long long>(first));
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

std::vector<std::string> FileStore::previous_writers() const {
  const io::File lock(::open(path("lock").c_str(), O_RDONLY | O_CLOEXEC));
  return lock.open() ? names_in(lock) : std::vector<std::string>();
}

Store::Opened FileStore::open(std::optional<std::uint64_t>) {
  Opened opened;
  if (!failure_.empty()) {
    opened.error = failure_;
    return opened;
  }
  const auto locked = lock(opened);
  if (!locked) {
    opened.error = locked.error();
    return opened;
  }
  if (!*locked) return opened;
  if (const Result same = check_topics(); !same) {
    close();
    opened.error = same.error();
    return opened;
  }
  if (const Result read = read_all(opened); !read) {
    opened.error = failure_ = read.error();
    opened.records.clear();
    return opened;
  }
  opened.open = true;
  return opened;
}

void FileStore::close() {
  file_.close();
  directory_.close();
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
  // The directory's lock, where it is supported, survives the removal of the file.
  if (flock(file.descriptor(), LOCK_EX | LOCK_NB) != 0 ||
      (flock(directory_.descriptor(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)) {
    if (errno != EWOULDBLOCK) return std::unexpected(journal_error("lock", directory, errno));
    const std::vector<std::string> names = names_in(file);
    if (!names.empty()) opened.holder.name = names.back();
    opened.error = "another agent is writing the journal in " + directory;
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

FileStore::Result FileStore::check_topics() const {
  const std::string name = path("topics");
  const io::File file(::open(name.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!file.open()) return std::unexpected(journal_error("open", name, errno));
  const auto bytes = read_file(file.descriptor());
  if (!bytes) return std::unexpected(journal_error("read", name, bytes.error()));
  const std::string stored(as_text(*bytes));
  if (stored == options_.topics) return {};
  if (!stored.empty()) {
    return std::unexpected(
        "the journal belongs to another topic list: directory=" + options_.directory +
        " topics=" + stored + "; restore that -sequencer value, or use a new directory");
  }
  const std::string& topics = options_.topics;
  if (pwrite(file.descriptor(), topics.data(), topics.size(), 0) != std::ssize(topics) ||
      fdatasync(file.descriptor()) != 0) {
    const int error = errno;
    unlink(name.c_str());
    return std::unexpected(journal_error("write", name, error));
  }
  return {};
}

FileStore::Result FileStore::read_segment(const std::string& name, bool is_last, Opened& opened) {
  using End = SegmentScan::End;
  io::File file(::open(path(name).c_str(), O_RDWR | O_CLOEXEC));
  if (!file.open()) return std::unexpected(journal_error("open", path(name), errno));
  const auto bytes = read_file(file.descriptor());
  if (!bytes) return std::unexpected(journal_error("read", path(name), bytes.error()));
  const SegmentScan scan = scan_segment(*bytes);
  const std::string place = "file=" + path(name) + " offset=" + std::to_string(scan.whole);
  if (scan.end == End::earlier_format) {
    return std::unexpected("the journal has an earlier format: directory=" + options_.directory +
                           "; move the directory away and restart to begin a new journal");
  }
  if (scan.end == End::damaged || (scan.end == End::interrupted && !is_last)) {
    return std::unexpected("the journal is damaged: " + place +
                           "; remove this file and the older ones to restart without their events");
  }
  if (scan.end == End::interrupted) {
    opened.warning = "Truncated the journal's damaged last record: " + place +
                     "; unless a crash interrupted its write, acknowledged events are lost";
  }
  if (scan.records.empty()) {
    if (unlink(path(name).c_str()) == 0) return {};
    return std::unexpected(journal_error("remove", path(name), errno));
  }
  if (!segments_.empty() && scan.records.front().number != segments_.back().last + 1) {
    return std::unexpected("the journal lacks records: before=" + path(name) +
                           "; remove the older files to restart without their events");
  }
  for (const auto& [number, content] : scan.records) {
    opened.records.push_back(
        {number, std::make_shared<const std::vector<std::byte>>(content.begin(), content.end())});
  }
  segments_.push_back({.name = name, .last = scan.records.back().number, .bytes = scan.whole});
  if (scan.whole < bytes->size() &&
      ftruncate(file.descriptor(), static_cast<off_t>(scan.whole)) != 0) {
    return std::unexpected(journal_error("truncate", path(name), errno));
  }
  file_ = std::move(file);
  file_bytes_ = scan.whole;
  return {};
}

FileStore::Result FileStore::read_all(Opened& opened) {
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
  for (const std::string& name : names) {
    if (Result read = read_segment(name, name == names.back(), opened); !read) return read;
  }
  // Data written by a killed process may still be only in the page cache.
  if ((file_.open() && fdatasync(file_.descriptor()) != 0) || fsync(directory_.descriptor()) != 0) {
    return std::unexpected(journal_error("sync", options_.directory, errno));
  }
  return {};
}

int FileStore::begin_segment(std::uint64_t first) {
  const std::string name = segment_name(first);
  io::File file(::open(path(name).c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (!file.open()) return errno;
  file_ = std::move(file);
  file_bytes_ = 0;
  segments_.push_back({.name = name});
  return 0;
}

int FileStore::write_record(const Journal::Record& record) {
  static std::array<std::byte, padding_bytes> zeros;  // not const, so that it takes no file space
  const Bytes content = *record.content;
  const SegmentHead head = segment_head({record.number, content});
  const std::size_t size = head.size() + content.size();
  const std::uint64_t start = segments_.back().bytes;
  const bool pads = start + size > file_bytes_ && size <= padded_record_bytes_max;
  for (std::size_t at = 0; at < size;) {
    const std::size_t of_head = std::min(at, head.size());
    const std::size_t of_content = at - of_head;
    // iovec is not const-qualified.
    const std::array<iovec, 3> pieces{
        iovec{const_cast<std::byte*>(head.data()) + of_head, head.size() - of_head},
        iovec{const_cast<std::byte*>(content.data()) + of_content, content.size() - of_content},
        iovec{zeros.data(), pads ? zeros.size() : 0}};
    const ssize_t count =
        pwritev(file_.descriptor(), pieces.data(), pieces.size(), static_cast<off_t>(start + at));
    if (count < 0 && errno == EINTR) continue;
    if (count <= 0) return count == 0 ? ENOSPC : errno;
    at += static_cast<std::size_t>(count);
    file_bytes_ = std::max(file_bytes_, start + at);
  }
  return 0;
}

// Returns 0, or an errno after undoing the partial write.
int FileStore::try_to_write(const Journal::Record& record) {
  const bool fresh = segments_.empty() || segments_.back().bytes >= options_.segment_bytes;
  if (const int error = fresh ? begin_segment(record.number) : 0; error != 0) return error;
  const int error = write_record(record);
  if (error == 0) return 0;
  if (fresh) {
    unlink(path(segments_.back().name).c_str());
    segments_.pop_back();
  } else if (ftruncate(file_.descriptor(), static_cast<off_t>(segments_.back().bytes)) != 0) {
    return EIO;  // a partial record remains at the append position
  }
  file_bytes_ = 0;
  return error;
}

Store::Appended FileStore::append(const Journal::Record& record, std::uint64_t needed) {
  if (!failure_.empty()) return fail(failure_);
  if (const int error = try_to_write(record); error != 0) {
    const std::string why = journal_error("write to", options_.directory, error);
    if (!no_space(error)) return fail(why);
    return {Journal::Result::full, why + "; free disk space or lower journal_retention"};
  }
  Segment& segment = segments_.back();
  // A new segment's directory entry must be durable too.
  if (fdatasync(file_.descriptor()) != 0 ||
      (segment.bytes == 0 && fsync(directory_.descriptor()) != 0)) {
    return fail(journal_error("sync", path(segment.name), errno));
  }
  // A deleted file still accepts writes, which the next start would not find.
  if (struct stat status{}; fstat(file_.descriptor(), &status) == 0 && status.st_nlink == 0)
    return fail(journal_error("write to", path(segment.name), ENOENT));
  segment.bytes += segment_head_bytes + record.content->size();
  segment.last = record.number;
  // The next append repeats a failed deletion.
  while (segments_.size() > 1 && segments_.front().last < needed &&
         (unlink(path(segments_.front().name).c_str()) == 0 || errno == ENOENT)) {
    segments_.pop_front();
  }
  return {.result = Journal::Result::durable};
}

Store::Appended FileStore::fail(std::string why) {
  if (failure_.empty()) failure_ = why + "; restart the agent to use the journal again";
  return {.result = Journal::Result::failed, .error = std::move(why)};
}

}  // namespace starling::order
