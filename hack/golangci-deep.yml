# The checks that analyse each function of each library, which takes minutes. "hack/lint deep" and the long tier run them.
version: "2"
run:
  build-tags: [faults]
  relative-path-mode: gitroot
linters:
  default: none
  enable: [staticcheck]
  settings:
    staticcheck:
      checks: [S1011, SA4017, SA4018, SA4023, SA5012]
