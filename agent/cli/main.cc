#include <filesystem>
#include <iostream>

#include <fcntl.h>
#include <unistd.h>

#include "agent/cli/color.h"
#include "agent/cli/command.h"

namespace {

// Opens /dev/null for any closed standard stream. Otherwise the first socket would reuse that
// descriptor and receive the log.
void open_standard_streams() {
  int descriptor = 0;
  do {
    descriptor = open("/dev/null", O_RDWR);
  } while (descriptor >= 0 && descriptor <= STDERR_FILENO);
  if (descriptor >= 0) close(descriptor);
}

}  // namespace

int main(int argc, char** argv) {
  open_standard_streams();
  const std::vector<std::string> arguments(argv + (argc > 0 ? 1 : 0), argv + argc);
  starling::agent::cli::Console console{
      .out = std::cout,
      .err = std::cerr,
      .colored = starling::agent::cli::supports_color(STDOUT_FILENO),
      .as_serf = argc > 0 && std::filesystem::path(argv[0]).filename() == "serf",
  };
  const int status = starling::agent::cli::run(arguments, console);
  std::cout.flush();
  return status;
}
